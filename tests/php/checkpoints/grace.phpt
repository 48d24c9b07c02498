--TEST--
A job that reaches no checkpoint is interrupted after the grace time, or before a lease at risk ends
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--INI--
opcache.jit=disable
--FILE--
<?php

use RedisLock\LostException;

require __DIR__ . '/lost.inc';

foreach (KINDS as $kind) {
	$lock = hold($kind);
	throws(LostException::class, fn () => $lock->guard(fn () => lose_job($lock), 600.0), $kind, 'callback returned');
	same(false, $lock->wasInterrupted(), "$kind: not within the grace time");

	$lock = hold($kind);
	$swallows = fn () => stops(fn () => [lose_job($lock), idle(15000)]);
	$lost = throws(LostException::class, fn () => $lock->guard($swallows, 0.2), $kind);
	$lock->release();
	same([true, true], [$lost->result, $lock->wasInterrupted()], "$kind: interrupted, though the job swallowed it");
	$lock->acquire(30.0);
	same(false, $lock->wasInterrupted(), "$kind: the next job was not");
}

$lock = hold();
$blocks = function () use ($lock) {
	take_away('job');
	sleep(4);
	idle(10);
	$lock->assertHeld();
};
same([true, false], [stops(fn () => $lock->guard($blocks, 1.5)), $lock->wasInterrupted()], 'after a blocking call');

ini_set('redislock.interrupt', '0');
foreach (KINDS as $kind) {
	$lock = hold($kind);
	$job = fn () => lose_job($lock);
	throws(LostException::class, fn () => $lock->guard($job, 0.0), "$kind: off", 'callback returned');
}
ini_restore('redislock.interrupt');

$server = RedisServer::start();
$lock = $server->client()->lock('job', 8.0, renewFor: 600.0);
$lock->acquire();
$job = function () use ($server) {
	$server->connect()->must('CLIENT', 'PAUSE', 60000);
	idle(15000);
};
throws(LostException::class, fn () => $lock->guard($job, 600.0), 'at risk', 'could not be renewed in time');
same([true, true], [$lock->wasInterrupted(), $lock->isHeld()], 'the lease cuts the grace time short');
done();
--EXPECT--
27 checks passed
