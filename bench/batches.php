<?php
/* What batching is for: many self-renewing locks, and sets of locks. network.php counts the round trips. */
declare(strict_types=1);

/**
 * Puts network.php before the servers, without a delay so far. Nodes of a cluster announce its ports.
 *
 * @param list<RedisServer> $servers
 * @return array{Worker, string, array<string>} the network, a DSN, and that of each server
 */
function behind_network(array $servers, bool $cluster): array
{
	$addresses = array_map(static fn (RedisServer $server): string => "tcp://127.0.0.1:$server->port", $servers);
	$network = new Worker('require ' . var_export(__DIR__ . '/network.php', true) . ';', $addresses);
	$ports = $network->hear();
	foreach ($cluster ? $servers : [] as $i => $server) {
		$server->connect()->must('CONFIG', 'SET', 'cluster-announce-port', $ports[$i]);
	}
	foreach ($cluster ? $servers : [] as $server) {
		$redis = $server->connect();
		foreach ($ports as $port) {
			wait_until(static fn (): bool => str_contains($redis->must('CLUSTER', 'NODES'), ":$port@"), 'ports spread');
		}
	}
	$dsns = array_map(static fn (int $port): string => "redis://127.0.0.1:$port", $ports);
	return [$network, $dsns[0], $dsns];
}

function scripts_run(Cluster $cluster): int
{
	$sum = 0;
	foreach ($cluster->masters() as $master) {
		$calls = $master->connect()->calls();
		$sum += ($calls['eval'] ?? 0) + ($calls['evalsha'] ?? 0);
	}
	return $sum;
}

function measure_renewal(int $rounds): void
{
	// Longer than a lease, except in a trial run.
	$seconds = $rounds > 1 ? 12 : 4;
	$cluster = new Cluster(1, ['cluster-replica-no-failover' => 'yes', 'cluster-node-timeout' => '3000']);
	[$network, $dsn] = behind_network($cluster->nodes, true);
	$cluster->settle();
	$code = 'require ' . var_export(__DIR__ . '/holder.php', true) . '; Bench\hold(...$argument);';
	$rows = [[
		'three masters', 'locks', 'lost', 'round trips per 1,000 renewals',
		'CPU to acquire', "CPU to hold for $seconds s", 'memory',
	]];
	foreach (['cluster' => '', 'cluster, `replicas=1`' => '?replicas=1'] as $name => $query) {
		foreach ($rounds > 1 ? [1000, 10_000] : [1000] as $count) {
			$network->ask(0);
			$holder = new Worker($code, [$dsn . $query, $count]);
			$acquiring = $holder->hear();
			$network->ask(5_000_000);
			$network->ask('count');
			$before = scripts_run($cluster);
			[$renewing, $memory, $lost] = $holder->ask($seconds);
			$holder->end();
			$trips = $network->ask('count')[0] * 1000 / max(1, scripts_run($cluster) - $before);
			$row = [$count === 1000 ? $name : '', number_format($count), (string) $lost, sprintf('%.1f', $trips)];
			$costs = [$acquiring * 1e3, $renewing * 1e3, $memory];
			foreach (['%.0f ms', '%.1f ms', '%.1f MB'] as $i => $format) {
				$row[] = sprintf($format, $costs[$i]);
			}
			$rows[] = $row;
		}
	}
	table($rows);
}

function measure_sets(): void
{
	$rows = [['round trips of a free set', 'names', 'acquire', 'renew', 'release']];
	$deployments = ['one server' => [RedisServer::start(tcp: true)], 'cluster' => (new Cluster())->nodes];
	$deployments['quorum'] = array_map(static fn (): RedisServer => RedisServer::start(tcp: true), [1, 2, 3]);
	foreach ($deployments as $name => $servers) {
		[$network, $dsn, $all] = behind_network($servers, $name === 'cluster');
		$client = new RedisLock\Client($name === 'quorum' ? $all : $dsn, 'bench:', timeout: 10.0);
		if ($name === 'quorum') {
			$client->initializeQuorum();
		}
		foreach ([10, 100] as $count) {
			$set = $client->locks(array_map(static fn (int $i): string => "job-$i", range(1, $count)));
			// The first pass connects. In the second, writes that leave together arrive before any answer does.
			foreach ([0, 25_000_000] as $delay) {
				$network->ask($delay);
				$row = [$name, (string) $count];
				foreach ([$set->acquire(...), $set->renew(...), $set->release(...)] as $call) {
					if (!$call()) {
						throw new LogicException('the set was not free');
					}
					// A quorum returns with the majority. The last answer must not count for the next call.
					usleep(intdiv(4 * $delay, 1000));
					$row[] = (string) $network->ask('count')[1];
				}
			}
			$rows[] = $row;
		}
	}
	table($rows);
}
