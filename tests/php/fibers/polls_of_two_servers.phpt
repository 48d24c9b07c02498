--TEST--
Fibers that wait on two servers poll each lock on its own server
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';

/** On each server. Fibers poll in batches only if they wait for more than 16 names. */
const NAMES = 20;

$servers = ['east' => RedisServer::start(), 'west' => RedisServer::start()];
on_loop(function () use ($servers) {
	$clients = array_map(fn (RedisServer $server) => patient_client($server->dsn()), $servers);
	$connections = array_map(fn (RedisServer $server) => $server->connect(), $servers);
	$holders = $tasks = $monitors = [];
	foreach (range(1, NAMES) as $i) {
		foreach ($clients as $side => $client) {
			$holders[] = hold($client->lock("job-$side-$i", LEASE));
			$tasks[] = waiter($client->lock("job-$side-$i"));
		}
	}
	foreach ($servers as $side => $server) {
		($monitors[$side] = $server->connect())->must('MONITOR');
	}
	$scripts = function (RespConnection $redis): int {
		$calls = $redis->calls();
		return ($calls['evalsha'] ?? 0) + ($calls['eval'] ?? 0);
	};
	foreach (array_map($scripts, $connections) as $side => $before) {
		turn_until(fn () => $scripts($connections[$side]) >= $before + NAMES);
	}

	foreach ($monitors as $side => $monitor) {
		$connections[$side]->must('ECHO', 'enough');
		for ($commands = ''; !str_contains($commands, '"ECHO" "enough"');) {
			$commands .= $monitor->read();
		}
		preg_match_all('/job-(east|west)-/', $commands, $names);
		same([$side], array_values(array_unique($names[1])), "$side is asked only about its own locks");
	}
	$holders = null;
	same(['served'], array_unique(join_all($tasks)), 'all are served');
});
done();
--EXPECT--
3 checks passed
