--TEST--
The server decides whether a cluster has databases
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../tool/skipif_missing.inc'; require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';
require __DIR__ . '/../tool/tool.inc';

// Valkey has them since 9.0.
$server = RedisServer::start();
$hasDatabases = $server->connect()->must('CONFIG', 'GET', 'cluster-databases') !== [];
$options = $hasDatabases ? ['cluster-databases' => '2'] : [];
$cluster = new Cluster(options: $options + ['cluster-node-timeout' => '15000']);
$dsn = $cluster->seededDsn(query: 'db=1&timeout=30');
$list = fn (): array => tool(['ls', "--servers=$dsn", '--prefix=' . prefix()]);
foreach ($cluster->nodes as $node) {
	$name = $cluster->nameOn($node);
	$lock = (new RedisLock\Client($dsn, prefix()))->lock($name, 600.0);
	if (!$hasDatabases) {
		throws(RedisLock\ServerException::class, $lock->acquire(...), 'the server refuses', 'SELECT');
		same(true, str_contains($list()['err'], 'SELECT'), 'the tool says so too');
		continue;
	}
	$lock->acquire();
	$redis = $node->connect();
	$exists = fn (): int => $redis->must('EXISTS', lock_key($name));
	same([0, 'OK', 1], [$exists(), $redis->must('SELECT', 1), $exists()], 'the lock is in database 1');
	same(true, str_contains($list()['out'], $name), 'the tool finds it');
}
done();
--EXPECT--
6 checks passed
