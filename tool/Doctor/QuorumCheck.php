<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Redis\Context;
use RedisLock\Tool\Redis\QuorumNode;

/** Whether the nodes of a quorum are what they are taken for: different servers, in service. */
final class QuorumCheck implements Check
{
	private const NEW_LIST = 'Follow "Changing the list of servers" in docs/operations/quorum.md, because workers with different '
		. 'lists can hold the same lock.';

	public function title(): string
	{
		return 'the nodes of a quorum are different servers, and in service';
	}

	public function findings(Patient $patient): iterable
	{
		if (!$patient->quorum || $patient->admins === []) {
			return;
		}
		yield from $this->different($patient);
		if (count($patient->context->servers()) % 2 === 0) {
			yield Finding::hint(
				'even-quorum',
				null,
				'a quorum of ' . count($patient->context->servers()) . ' nodes tolerates no more failures than '
					. 'it would with one node fewer',
				'Add or remove a node so that the quorum has an odd number of them. ' . self::NEW_LIST,
			);
		}
		yield Finding::hint(
			'rolling-restart',
			null,
			'restarting nodes in quick succession can lose a lock, because a restarted node only gets the lock back '
				. 'when its holder renews it',
			'Before you restart the next node, wait until the previous one is back in service and every lock has been '
				. 'renewed. See docs/operations/quorum.md.',
		);
		$inService = 0;
		foreach ($patient->admins as $node) {
			$seen = QuorumNode::look($node, $patient->keys);
			// Of one that cannot be asked we do not know that it is not.
			$inService += in_array($seen->state, [QuorumNode::IN_SERVICE, QuorumNode::FAILED], true) ? 1 : 0;
			if ($seen->state === QuorumNode::NEW) {
				yield Finding::problem(
					'node-new',
					$node->address(),
					'this node is not in service because it is new, or was restarted or flushed',
					'If no worker has used this quorum yet, run `redislock quorum-init`. Otherwise, the node rejoins '
						. 'three minutes after it is first contacted with this prefix. To start that time now, run '
						. '`redislock inspect` with any lock name.',
				);
			} elseif ($seen->state === QuorumNode::SITS_OUT) {
				yield Finding::warning(
					'node-sits-out',
					$node->address(),
					'this node is new or has lost its data, so it ' . $seen->words(),
					'Do not restart another node until this one is back in service. A quorum of three nodes cannot '
						. 'tolerate a second failure.',
				);
			} elseif ($seen->state === QuorumNode::FAILED) {
				yield new Finding(
					'not-checked',
					Severity::Unknown,
					$node->address(),
					"could not check whether this node is in service: $seen->problem",
					'Use --admin-servers or REDISLOCK_ADMIN_SERVERS to run doctor as a Redis user with +info, +time, '
						. '+get and +scan.',
				);
			}
		}
		$patient->outOfService = $inService <= intdiv(count($patient->context->servers()), 2);
	}

	/** @return iterable<Finding> */
	private function different(Patient $patient): iterable
	{
		$ids = $hosts = [];
		foreach ($patient->admins as $node) {
			try {
				$id = $node->info('server')['run_id'] ?? '';
			} catch (\Exception) {
				$id = '';
			}
			if ($id !== '' && isset($ids[$id])) {
				yield Finding::problem(
					'one-server',
					$node->address(),
					"this node and $ids[$id] are the same server, so the quorum counts it twice",
					'Run a separate Redis server for each node. A different database or host name on the same server '
						. 'is not enough. ' . self::NEW_LIST,
				);
			}
			$ids[$id] ??= $node->address();
			$host = $node->dsn['scheme'] === 'unix' ? 'this machine' : gethostbyname($node->dsn['host']);
			$hosts[str_starts_with($host, '127.') || $host === '::1' ? 'this machine' : $host][] = $node->address();
		}
		foreach ($hosts as $host => $addresses) {
			if (count($addresses) > 1) {
				yield Finding::warning(
					'one-machine',
					null,
					implode(', ', $addresses) . ' are on the same machine (' . $host
						. '), so a single outage takes all of them down',
					'Run each node on its own machine, with independent power and networking. Move one node at a time, '
						. 'as in "Restarting and replacing nodes" in docs/operations/quorum.md. Otherwise, two workers can hold '
						. 'the same lock.',
				);
			}
		}
	}
}
