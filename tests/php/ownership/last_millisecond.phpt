--TEST--
inspect() answers in the last millisecond of a lease, although Redis 7.0's clock runs during a script
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/process.inc';

$server = RedisServer::start();
$redis = $server->connect();
$client = new RedisLock\Client($server->dsn(), '', connectTimeout: 20.0, timeout: 20.0);
for ($round = 0; $round < 200; $round++) {
	$redis->must('SET', 'job', 'owner', 'PX', 2);
	while (($lock = $client->inspect('job'))['held']) {
		between(0.0, 0.002, $lock['remaining'], 'the rest of the lease');
	}
}
echo "done\n";
--EXPECT--
done
