--TEST--
A loop that resumes a waiter after its whole time budget causes neither an error nor a short lease
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';

on_loop(function () {
	$client = client(connectTimeout: 3.0, timeout: 3.0);
	$holder = hold($client->lock('job', LEASE));
	$lock = $client->lock('job', 8.0);
	$first = waiter($client->lock('job', LEASE));
	$late = new Task(fn () => $lock->acquire(3.0) !== null && $lock->isHeld());
	($first->cancel)();
	$holder->release();
	usleep(9_100_000);
	throws(RuntimeException::class, $first->join(...), 'the fiber before it has left');
	same(true, $late->join(), 'its last try gets the lock');
});
done();
--EXPECT--
2 checks passed
