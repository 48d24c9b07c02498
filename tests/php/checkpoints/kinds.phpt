--TEST--
Every kind of lock stops its job at a checkpoint, lets it clean up, and leaves the next job alone
--EXTENSIONS--
redislock
--INI--
error_log=/dev/null
--FILE--
<?php

use RedisLock\LostException;

require __DIR__ . '/lost.inc';

foreach (KINDS as $kind) {
	$lock = hold($kind);
	$log = [];
	$job = function () use ($lock, &$log) {
		$log['while held'] = [stops($lock->assertHeld(...)), stops($lock->checkpoint(...))];
		take_away('job');
		wait_until(fn () => stops($lock->assertHeld(...)), 'the loss is noticed');
		idle(25);
		$fiber = new Fiber(fn () => stops($lock->checkpoint(...)));
		$fiber->start();
		$log['another fiber'] = $fiber->getReturn();
		try {
			$lock->checkpoint();
			$log['went on'] = true;
		} catch (LostException $lost) {
			$log['clean-up'] = [stops($lock->assertHeld(...)), stops($lock->checkpoint(...))];
			throw $lost;
		}
	};
	throws(LostException::class, fn () => $lock->guard($job, grace: INF), $kind, 'Lock "job": the lock has been lost');
	same(['while held' => [false, false], 'another fiber' => false, 'clean-up' => [true, false]], $log, $kind);
	same([false, false], [$lock->wasInterrupted(), stops($lock->checkpoint(...))], "$kind: after the callback");
	same(false, $lock->synchronized(fn () => stops($lock->assertHeld(...)), 30.0, INF), "$kind: the next job");
	throws(RedisLock\RedisLockError::class, fn () => $lock->guard($job, 0.0), "$kind: guard() after synchronized()");

	$released = fn () => [$lock->release(), stops($lock->checkpoint(...)), stops($lock->assertHeld(...))];
	same([true, false, true], $lock->synchronized($released, 30.0, grace: 0.0), "$kind: released by the job");
	throws(RedisLock\RedisLockError::class, fn () => $lock->guard($job, grace: 0.0), "$kind: guard() without the lock");
	foreach ([-1.0, NAN, -INF, 86401.0] as $grace) {
		throws(ValueError::class, fn () => $lock->synchronized($job, grace: $grace), "$kind: grace", '$grace', 'INF');
	}
}

$lock = client()->lock('short', 0.2);
$lock->acquire(30.0);
wait_until_free('short');
throws(LostException::class, $lock->checkpoint(...), 'without renewFor and a callback', 'its lease has expired');
done();
--EXPECT--
45 checks passed
