--TEST--
The server decides whether a cluster has databases
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/cluster.inc';

// Valkey has them since 9.0.
$server = RedisServer::start();
$hasDatabases = $server->connect()->must('CONFIG', 'GET', 'cluster-databases') !== [];
$options = $hasDatabases ? ['cluster-databases' => '2'] : [];
$cluster = new Cluster(options: $options + ['cluster-node-timeout' => '15000']);
$dsn = $cluster->seededDsn(query: 'db=1&timeout=30');
foreach ($cluster->nodes as $node) {
	$name = $cluster->nameOn($node);
	$lock = (new RedisLock\Client($dsn, prefix()))->lock($name, 600.0);
	if (!$hasDatabases) {
		throws(RedisLock\ServerException::class, $lock->acquire(...), 'the server refuses', 'SELECT');
		continue;
	}
	$lock->acquire();
	$redis = $node->connect();
	$exists = fn (): int => $redis->must('EXISTS', lock_key($name));
	same([0, 'OK', 1], [$exists(), $redis->must('SELECT', 1), $exists()], 'the lock is in database 1');
}
done();
--EXPECT--
3 checks passed
