<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Node;

/** What a fail-over would lose. */
final class ReplicationCheck extends NodeCheck
{
	private const BEHIND_SECONDS = 5;
	private const BEHIND_BYTES = 1 << 20;

	public function title(): string
	{
		return 'a failover does not lose locks';
	}

	protected function subject(): string
	{
		return 'replication';
	}

	protected function rights(): string
	{
		return '+info and +config|get';
	}

	protected function node(Node $node, Patient $patient): iterable
	{
		if ($patient->isReplica($node)) {
			yield from $this->cutOff($node);
			return;
		}
		$info = $node->info('replication');
		if (($info['role'] ?? '') === 'slave') {
			yield Finding::problem(
				'replica',
				$node->address(),
				"this is a replica of $info[master_host]:$info[master_port]: it refuses every lock (READONLY)",
				'give the address of the master, or a name that follows it',
			);
			return;
		}
		$replicas = $node->replicas();
		foreach ($replicas as $replica) {
			yield from $this->replica($node->address(), $replica, (int) ($info['master_repl_offset'] ?? 0));
		}
		yield from $this->enough($node, count($replicas), $patient);
	}

	/** @return iterable<Finding> */
	private function enough(Node $node, int $replicas, Patient $patient): iterable
	{
		$address = $node->address();
		if ($replicas > 0 && $patient->quorum) {
			yield Finding::problem(
				'quorum-replica',
				$address,
				"a node of a quorum has $replicas replica(s): a failover loses locks, and no majority notices",
				'run REPLICAOF NO ONE on the replicas, and stop them: a quorum has its other nodes instead',
			);
		}
		if ($patient->replicasWanted > $replicas) {
			yield Finding::problem(
				'replicas-missing',
				$address,
				"the DSN says replicas=$patient->replicasWanted, and $replicas replica(s) are connected: nobody gets a lock (NOREPLICAS)",
				'start the replicas again, or lower replicas in the DSN',
			);
		}
		$needed = (int) ($node->setting('min-replicas-to-write') ?? 0);
		$good = (int) ($node->info('replication')['min_slaves_good_slaves'] ?? $replicas);
		if ($needed > $good) {
			yield Finding::problem(
				'min-replicas-unmet',
				$address,
				"min-replicas-to-write is $needed, and $good replica(s) are connected: nobody gets a lock (NOREPLICAS)",
				'start the replicas again, or lower min-replicas-to-write',
			);
		}
		if ($replicas > 0 && !$patient->quorum) {
			yield from $this->cutOff($node);
			if ($patient->replicasWanted === 0 && $this->ignoresMinReplicas($node)) {
				yield Finding::warning(
					'min-replicas-ignored',
					$address,
					'this version does not apply min-replicas-to-write to scripts: a master that is cut off still grants locks',
					'update to Redis 6.0.17 or 6.2.7, or add replicas=1 to the DSN: then each grant waits for a replica, and fails without one',
				);
			}
		}
	}

	private function ignoresMinReplicas(Node $node): bool
	{
		$version = $node->info('server')['redis_version'] ?? '7.0';
		return version_compare($version, str_starts_with($version, '6.0.') ? '6.0.17' : '6.2.7', '<');
	}

	/** @return iterable<Finding> */
	private function cutOff(Node $node): iterable
	{
		if (!$this->ignoresMinReplicas($node) && (int) ($node->setting('min-replicas-to-write') ?? 0) === 0) {
			yield Finding::warning(
				'min-replicas',
				$node->address(),
				'min-replicas-to-write is 0: a master that is cut off still grants locks while a replica takes over',
				Finding::configure(
					'min-replicas-to-write 1 min-replicas-max-lag 10',
					'Its price: nobody gets a lock while no replica is connected. With a single replica this is also so after a failover, until the old master is back.'
						. ' A failover still loses the last writes, and only the fence protects against that',
				),
			);
		}
	}

	/** @param array<string, string> $replica @return iterable<Finding> */
	private function replica(string $address, array $replica, int $offset): iterable
	{
		$name = ($replica['ip'] ?? '?') . ':' . ($replica['port'] ?? '?');
		if (($replica['state'] ?? 'online') !== 'online') {
			yield Finding::warning(
				'replica-behind',
				$address,
				"its replica $name is $replica[state], not online",
				'until it is online, a failover to it loses locks: read its log',
			);
			return;
		}
		$bytes = max(0, $offset - (int) ($replica['offset'] ?? 0));
		$lag = (int) ($replica['lag'] ?? 0);
		if ($lag > self::BEHIND_SECONDS || $bytes > self::BEHIND_BYTES) {
			yield Finding::warning(
				'replica-behind',
				$address,
				"its replica $name is $bytes bytes behind and last spoke $lag s ago",
				'a failover to it loses the locks of that time: is its network or its disk too slow?',
			);
		}
	}
}
