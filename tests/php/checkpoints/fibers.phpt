--TEST--
A job in a fiber is interrupted where it resumes, and elsewhere only if it does not suspend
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

function run_in_fiber(Closure $job): bool
{
	$lock = hold();
	$fiber = new Fiber(fn () => stops(fn () => $lock->guard($job, grace: 0.0)));
	for ($fiber->start(); !$fiber->isTerminated();) {
		$fiber->resume();
	}
	return $fiber->getReturn() && $lock->wasInterrupted();
}

foreach (range(1, 4) as $round) {
	$job = function () use (&$where) {
		Fiber::suspend();
		take_away('job');
		for ($i = 0; $i < 15000; $i++) {
			$where = 'in the code of the event loop';
			usleep(2000);
			$where = 'at the suspension';
			Fiber::suspend();
		}
	};
	same([true, 'at the suspension'], [run_in_fiber($job), $where], "round $round");
}
same(true, run_in_fiber(fn () => [take_away('job'), idle(15000)]), 'a job that never suspends');
same(true, run_in_fiber(fn () => [Fiber::suspend(), take_away('job'), idle(15000)]), 'one that does so no more');
done();
--EXPECT--
6 checks passed
