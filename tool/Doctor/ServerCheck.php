<?php
declare(strict_types=1);

namespace RedisLock\Tool\Doctor;

use RedisLock\Tool\Redis\NoAnswer;
use RedisLock\Tool\Redis\Node;
use RedisLock\Tool\Redis\RespError;

/** What kind of server it is, how old, and whether it can take more clients. */
final class ServerCheck extends NodeCheck
{
	public function title(): string
	{
		return 'version and mode of the servers';
	}

	protected function subject(): string
	{
		return "the server's version and mode";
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
				'this server runs Kvrocks rather than Redis or Valkey',
				'Use Redis or Valkey if you need failovers. redislock has only been tested with Kvrocks 2.14 as a '
					. 'single server. ' . Finding::MOVES_LOCKS,
			);
		} elseif ($version === '' || version_compare($version, $least, '<')) {
			yield Finding::problem(
				'server-version',
				$node->address(),
				"$name " . ($version === '' ? 'of unknown version' : $version)
					. " is not supported; the minimum version is $least",
				'Upgrade the server to at least Redis 6.0 or Valkey 7.2.',
			);
		}
		foreach (['dragonfly_version' => 'Dragonfly', 'garnet_version' => 'Garnet'] as $field => $other) {
			if (isset($server[$field])) {
				yield Finding::warning(
					'other-server',
					$node->address(),
					"this server runs $other rather than Redis or Valkey",
					'Use Redis or Valkey if you can. redislock has not been tested with this server, where scripts and '
						. 'key expiry may behave differently. ' . Finding::MOVES_LOCKS,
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
				'this address belongs to a Sentinel, which cannot store locks itself',
				"Add the master's name to the DSN, for example redis://" . $node->address() . '?sentinel=mymaster',
			);
		} elseif ($mode === 'cluster' && $patient->quorum) {
			// What else a node of a quorum should be is wrong for one of a cluster: it needs its replicas, for example.
			$patient->dropNode(array_search($node, $patient->admins, true));
			yield Finding::problem(
				'cluster',
				$node->address(),
				'this server belongs to a Redis Cluster, so it cannot be used as a quorum node',
				'To use the cluster, configure one DSN and add further nodes with &seed=host:port. For a quorum, use '
					. 'standalone servers.',
			);
		}
	}

	/** @return iterable<Finding> */
	private function clients(Node $node): iterable
	{
		$clients = $node->info('clients');
		$most = (int) ($clients['maxclients'] ?? $this->configuredLimit($node));
		$now = (int) ($clients['connected_clients'] ?? 0);
		if ($most > 0 && $now > 0.8 * $most) {
			yield Finding::warning(
				'max-clients',
				$node->address(),
				"$now clients are connected, which is close to the server's limit of $most",
				"Allow four connections per worker, in addition to your framework's own. Increase maxclients or run "
					. "fewer workers.",
			);
		}
	}

	/** INFO has included maxclients only since Redis 6.2. */
	private function configuredLimit(Node $node): ?string
	{
		try {
			return $node->setting('maxclients');
		} catch (NoAnswer | RespError) {
			// Managed services disable CONFIG, and that is no fault of the setup.
			return null;
		}
	}
}
