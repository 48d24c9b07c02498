--TEST--
redislock doctor --verbose does not call a check fine when it had nothing to examine
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/tool.inc';

$server = RedisServer::start(['appendonly' => 'yes']);
$report = fn (string $dsn) => tool(['doctor', '-v'], ['REDISLOCK_SERVERS' => $dsn], folder: $server->dir)['out'];

$out = $report($server->dsn());
preg_match_all('/^skipped  ([^:]+): \S/m', $out, $found);
$expected = ['class conflicts', '--admin-servers', 'Sentinel', 'cluster slots', 'replication', 'quorum'];
same($expected, $found[1], 'a single server');
check(preg_match('/sentinels agree|does not lose/', $out) === 0, 'nothing is promised', out: $out);
check(str_contains($out, "\n0 problems, 0 warnings, 0 hints, 0 not checked\n"), 'a skip is no finding', out: $out);

$server->connect()->must('CONFIG', 'SET', 'appendfsync', 'no');
$advice = "→ Run the following in redis-cli on each of these servers, replicas too.\n           To keep the change";
check(str_contains($out = $report($server->dsn()), $advice), 'each sentence of a remedy has its own line', out: $out);
$server->connect()->must('CONFIG', 'SET', 'appendfsync', 'everysec');

preg_match_all('/^fine +(.*)/m', $report("unix://$server->dir/missing"), $found);
same([], preg_grep('/php\.ini|configured|JIT/', $found[1], PREG_GREP_INVERT), 'without Redis, only PHP is checked');

same(
	[
		'PHP reads the settings in php.ini as they are written',
		'the address of the server is configured',
		'the JIT does not override redislock.interrupt',
		'no PHP class conflicts with the extension',
		'--admin-servers are the servers that have the locks',
		'the sentinels agree, and can replace the master',
		'every server answers, and lets the application in',
		'no proxy is in between',
		'version and mode of the servers',
		'every slot of the cluster has a master',
		'locks cannot be evicted',
		'no persistence problems were found',
		'no replication problems were found',
		'clocks agree',
		'the fences are numbers, and not ahead of the clock',
		'timeouts are shorter than leases',
		'the login has all rights that locks need',
		'the nodes of a quorum are different servers, and in service',
		'doctor could take, renew and release each kind of lock, and wait for one',
		'the tool and php.ini select the same locks',
	],
	doctor([], ['REDISLOCK_SERVERS' => $server->dsn()])['fine'],
	'the titles in JSON, which scripts match',
);
done();
--EXPECT--
6 checks passed
