--TEST--
A nested synchronized() on the same object does not hide a loss from the outer call
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

foreach (['lock' => client()->lock('job', 60.0), 'set' => client()->locks(['job', 'other'], 60.0)] as $kind => $lock) {
	$loseAndRepeat = function () use ($lock): void {
		client()->forceRelease('job');
		$lock->renew();
		$lock->synchronized(fn () => null, 10.0);
	};
	throws(RedisLock\LostException::class, fn () => $lock->synchronized($loseAndRepeat, 10.0), "$kind: synchronized()");
	$lock->acquire(10.0);
	throws(RedisLock\LostException::class, fn () => $lock->guard($loseAndRepeat), "$kind: guard()");
	same('done', $lock->synchronized(function () use ($lock): string {
		$lock->release();
		return $lock->synchronized(fn () => 'done', 10.0);
	}, 10.0), "$kind: a release is no loss");
}
done();
--EXPECT--
6 checks passed
