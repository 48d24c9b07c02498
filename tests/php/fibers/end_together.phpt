--TEST--
The stack traces of fibers whose waits end together do not grow with their number
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';

$server = RedisServer::start();
on_loop(function () use ($server) {
	$client = patient_client($server->dsn());
	$holder = hold($client->lock('job', LEASE));
	$depths = [];
	for ($i = 0; $i < 600; $i++) {
		TestLoop::spawn(function () use ($client, &$depths) {
			$client->lock('job', LEASE)->acquire(0.5);
			$depths[] = count((new Exception())->getTrace());
		});
	}
	TestLoop::pause(0.0);
	// All waits run out while the loop is blocked.
	usleep(600_000);
	turn_until(function () use (&$depths) {
		return count($depths) === 600;
	});
	between(1, 800, max($depths), 'frames in the longest trace');
});
done();
--EXPECT--
1 checks passed
