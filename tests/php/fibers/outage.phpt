--TEST--
When Redis stops answering, fibers whose waits have run out share one failure instead of each blocking the loop
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';

$server = RedisServer::start();
on_loop(function () use ($server) {
	$holder = hold(patient_client($server->dsn())->lock('job', LEASE));
	$client = new RedisLock\Client($server->dsn(), prefix(), timeout: 0.5);
	$wait = fn () => throws(RedisLock\FailureException::class, fn () => $client->lock('job')->acquire(3.0), 'it fails');
	$tasks = array_map(fn () => new Task(fn () => $wait() instanceof RedisLock\UncertainException), range(1, 10));
	$server->signal('STOP');
	between(1, 4, count(array_filter(join_all($tasks))), 'fibers that waited for an answer of their own');

	$server->signal('CONT');
	$next = waiter(patient_client($server->dsn())->lock('job', LEASE));
	$holder->release();
	same('served', $next->join(), 'a later fiber does not inherit the failure');
});
done();
--EXPECT--
12 checks passed
