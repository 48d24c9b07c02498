<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Node;

/** What kind of server it is, how old, and whether it can take more clients. */
final class ServerCheck extends NodeCheck
{
	public function title(): string
	{
		return 'version and mode of the servers';
	}

	protected function subject(): string
	{
		return 'version and mode';
	}

	protected function rights(): string
	{
		return '+info';
	}

	protected function node(Node $node, Patient $patient): iterable
	{
		yield from $this->server($node, $node->info('server'), $patient);
		yield from $this->clients($node);
	}

	/** @param array<string, string> $server @return iterable<Finding> */
	private function server(Node $node, array $server, Patient $patient): iterable
	{
		$valkey = $server['valkey_version'] ?? null;
		$version = $valkey ?? $server['redis_version'] ?? '';
		$name = $valkey === null ? 'Redis' : 'Valkey';
		$least = $valkey === null ? '6.0' : '7.2';
		if (isset($server['kvrocks_version'])) {
			// It reports Redis 4.0, whatever it can do.
			yield Finding::warning(
				'other-server',
				$node->address(),
				'Kvrocks is neither Redis nor Valkey',
				'redislock is tested with Kvrocks 2.14 as a single server, without failovers',
			);
		} elseif ($version === '' || version_compare($version, $least, '<')) {
			yield Finding::problem(
				'server-version',
				$node->address(),
				"$name " . ($version === '' ? 'of unknown version' : $version) . " is older than $least",
				'the scripts need Redis 6.0 or Valkey 7.2: update the server',
			);
		}
		foreach (['dragonfly_version' => 'Dragonfly', 'garnet_version' => 'Garnet'] as $field => $other) {
			if (isset($server[$field])) {
				yield Finding::warning(
					'other-server',
					$node->address(),
					"$other is neither Redis nor Valkey",
					'redislock was not tested with it: scripts and the expiry of keys may work differently',
				);
			}
		}
		$mode = $server['redis_mode'] ?? $server['server_mode'] ?? '';
		if ($mode === 'sentinel') {
			// It would refuse everything that is asked from here on.
			$patient->dropNode(array_search($node, $patient->admins, true));
			yield Finding::problem(
				'sentinel',
				$node->address(),
				'this is a Sentinel: it holds no keys',
				'add the name of the master to the DSN: redis://' . $node->address() . '?sentinel=mymaster',
			);
		} elseif ($mode === 'cluster' && $patient->quorum) {
			// What else a node of a quorum should be is wrong for one of a cluster: it needs its replicas, for example.
			$patient->dropNode(array_search($node, $patient->admins, true));
			yield Finding::problem(
				'cluster',
				$node->address(),
				'this node of the quorum belongs to a cluster: it has only some of the locks',
				'use the cluster alone: one DSN, and more nodes with &seed=host:port. Or use servers without cluster for a quorum',
			);
		}
	}

	/** @return iterable<Finding> */
	private function clients(Node $node): iterable
	{
		$clients = $node->info('clients');
		$most = (int) ($clients['maxclients'] ?? 0);
		$now = (int) ($clients['connected_clients'] ?? 0);
		if ($most > 0 && $now > 0.8 * $most) {
			yield Finding::warning(
				'max-clients',
				$node->address(),
				"$now of at most $most clients are connected",
				'each worker needs up to two connections while it waits: raise maxclients, or run fewer workers',
			);
		}
	}
}
