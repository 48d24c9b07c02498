--TEST--
Fibers that wait for many names share one probe of a silent server, and go on when it answers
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
	$client = new RedisLock\Client($server->dsn(), prefix(), timeout: 0.2, retryFor: WAIT);
	$before = open_descriptors();
	$server->signal('STOP');
	$patient = array_map(fn (int $i) => new Task(function () use ($client, $i) {
		return acquire_briefly($client->lock("patient $i", LEASE), WAIT) > 0;
	}), range(1, 20));
	$failures = join_all(array_map(fn (int $i) => new Task(function () use ($client, $i) {
		$lock = $client->lock("hasty $i", LEASE);
		return throws(RedisLock\FailureException::class, fn () => $lock->acquire(0.3), 'it fails', 'no answer')::class;
	}), range(1, 20)));
	same([RedisLock\ConnectionException::class], array_unique($failures), 'none of them has sent a command');
	between(1, 2, open_descriptors() - $before, 'connections: that of the first acquire, and the probe');
	$server->signal('CONT');
	same(array_fill(0, 20, true), join_all($patient), 'those that still wait are served');
});
done();
--EXPECT--
23 checks passed
