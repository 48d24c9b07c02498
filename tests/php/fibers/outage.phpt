--TEST--
When Redis stops answering, fibers whose waits have run out share one failure instead of each blocking the loop
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';
require __DIR__ . '/../include/fault_proxy.inc';

$server = RedisServer::start();
on_loop(function () use ($server) {
	$holder = hold(patient_client($server->dsn())->lock('job', LEASE));
	$client = new RedisLock\Client($server->dsn(), prefix(), timeout: 0.5);
	$wait = fn () => throws(RedisLock\FailureException::class, fn () => $client->lock('job')->acquire(3.0), 'it fails');
	$tasks = array_map(fn () => new Task(fn () => $wait() instanceof RedisLock\UncertainException), range(1, 10));
	$server->signal('STOP');
	between(0, 1, count(array_filter(join_all($tasks))), 'fibers that waited for an answer of their own');
	$server->signal('CONT');
});

// The line must never be empty here: an empty one is freed, and forgets its outage anyway.
$proxy = FaultProxy::before($server);
on_loop(function () use ($server, $proxy) {
	$holder = hold(patient_client($server->dsn())->lock('line', LEASE));
	$client = $proxy->client(connectTimeout: WAIT, timeout: WAIT, retryFor: 5.0);
	$lock = fn () => $client->lock('line', LEASE);
	$first = new Task(function () use ($lock, $proxy) {
		throws(RedisLock\FailureException::class, fn () => $lock()->acquire(WAIT), 'an outage outlasts retryFor');
		$proxy->clear();
	});
	$second = new Task(fn () => $lock()->synchronized(function () use ($proxy) {
		$proxy->onCommand('acquire', 'cut', times: 3);
		return 'served';
	}, WAIT));
	$third = waiter($lock());
	$proxy->onCommand('*', 'cut', times: 0);
	$proxy->hangUp();
	$first->join();
	$holder->release();
	same('served', $second->join(), 'the next fiber does not inherit the failure');
	same('served', $third->join(), 'a later outage gets all of retryFor');
});
done();
--EXPECT--
14 checks passed
