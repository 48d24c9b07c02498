--TEST--
A reader can take an expired lock before a waiting writer has noticed, and the writer comes next
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/process.inc';

$server = RedisServer::start();
$redis = $server->connect();
$client = $server->client(prefix(), timeout: 10.0);
$client->lock('job', 600.0, autoRelease: false)->acquire();
$writer = new Worker(<<<'PHP'
	tell(acquire_briefly((new RedisLock\Client($argument, prefix(), timeout: 30.0))->lock('job'), 60.0));
	PHP, $server->dsn());
wait_until(fn () => (int) $redis->info('clients')['blocked_clients'] === 1, 'the writer waits');
$writer->signal('STOP');
$redis->must('PING');
$redis->must('PEXPIRE', lock_key('job'), 0);

// The wait flag outlasts the last waiter, so obeying it here would refuse readers a lock that nobody wants.
$reader = $client->lock('job', 600.0);
check($reader->acquireRead() > 0, 'the reader gets the free lock');
$writer->signal('CONT');
same(true, $reader->release(), 'and keeps it until its release');
check($writer->hear() > $reader->fence(), 'then the writer gets it');
done();
--EXPECT--
3 checks passed
