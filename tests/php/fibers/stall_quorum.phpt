--TEST--
Fibers that wait for many names share the failed tries on a quorum that hangs, and go on when it answers
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/loop.inc';
require __DIR__ . '/../quorum/quorum.inc';

$quorum = Quorum::start(3);
on_loop(function () use ($quorum) {
	$client = $quorum->client(connectTimeout: 0.2, timeout: 0.2, retryFor: WAIT);
	$quorum->stop(0, 1, 2);
	$patient = new Task(fn () => acquire_briefly($client->lock('patient', 100.0), WAIT));
	$messages = [];
	// Unlike tasks, these all start in one turn of the loop.
	foreach (range(1, 30) as $i) {
		TestLoop::spawn(function () use ($client, $i, &$messages) {
			$acquire = fn () => $client->lock("hasty $i", 100.0)->acquire(1.0);
			$message = throws(RedisLock\QuorumException::class, $acquire, 'it fails', 'no majority')->getMessage();
			$messages[] = $message;
		});
	}
	turn_until(function () use (&$messages) {
		return count($messages) === 30;
	});
	between(15, 30, count(preg_grep('/another fiber/', $messages)), 'calls that shared their last try');
	$quorum->cont(0, 1, 2);
	check($patient->join() > 0, 'the fiber that still waits is served');
});
done();
--EXPECT--
32 checks passed
