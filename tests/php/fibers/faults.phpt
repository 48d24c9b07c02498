--TEST--
Waiting fibers survive a restart of Redis, and are told when they lose a lock that they hold
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
redislock.retry_for=200
--FILE--
<?php

require __DIR__ . '/loop.inc';

$server = RedisServer::start();
on_loop(function () use ($server) {
	$client = patient_client($server->dsn());
	$lock = fn () => $client->lock('job', LEASE);
	$holder = hold($lock());
	$tasks = [waiter($lock()), waiter($lock())];

	$outer = $client->lock('outer', 6.0, renewFor: LEASE);
	$nested = new Task(fn () => $outer->synchronized(fn () => $lock()->acquire(LEASE), grace: 0.0));
	$client->forceRelease('outer');
	$lost = throws(RedisLock\LostException::class, $nested->join(...), 'a fiber in line is interrupted');
	throws(RedisLock\LostException::class, fn () => throw $lost->getPrevious(), 'for its own lock', 'outer');

	$server->kill();
	TestLoop::pause(0.1);
	same([false, false], array_column($tasks, 'ended'), 'the loop turns between retries');
	$server->boot();
	same(['served', 'served'], join_all($tasks), 'all are served after the restart');
});
done();
--EXPECT--
4 checks passed
