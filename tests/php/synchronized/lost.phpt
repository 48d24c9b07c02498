--TEST--
synchronized(): a lease that is over when the callback returns is a LostException with its result
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

$outlive = function (RedisLock $lock): void {
	wait_until(fn () => !$lock->isHeld(), 'the lease ends by the local clock');
	wait_until_free($lock->name);
};
// Over, and nobody else there. With a wait, because on a busy machine the answer may come after so short a lease: then it is
// tried again.
$lock = client()->lock('job', 0.05);
$result = new stdClass();
$lost = throws(RedisLock\LostException::class, fn () => $lock->synchronized(function (int $fence, RedisLock $lock) use ($outlive, $result) {
	$outlive($lock);
	return $result;
}, 10.0), 'the lease is over', 'its lease expired');
same($result, $lost->result, 'the result is in it');
check(!$lost instanceof RedisLock\FailureException, 'that is not a failure of Redis');
same(false, $lock->isHeld(), 'the lock is not held');
same(0, redis()->must('EXISTS', lock_key('job')), 'and nothing is left');

// Over, and somebody else has it.
$other = client()->lock('job', 60.0);
$lost = throws(RedisLock\LostException::class, fn () => $lock->synchronized(function (int $fence, RedisLock $lock) use ($outlive, $other) {
	$outlive($lock);
	check($other->acquire() > $fence, 'somebody else takes it');
	return 'late';
}, 10.0), 'taken over');
same('late', $lost->result, 'the result is in it');
same([true, $other->token()], [$other->isHeld(), redis()->must('GET', lock_key('job'))], 'the new holder has it');
same(true, $other->release(), 'and can give it back');

// Taken away while the local lease still runs: found out by the release.
$lock = client()->lock('job', 60.0);
$lost = throws(RedisLock\LostException::class, fn () => $lock->synchronized(function () {
	redis()->must('DEL', lock_key('job'));
	return ['half' => 'done'];
}), 'taken away');
same(['half' => 'done'], $lost->result, 'the result is in it');
$lost = throws(RedisLock\LostException::class, fn () => $lock->synchronized(function () use ($other) {
	client()->forceRelease('job');
	$other->acquire();
	return null;
}), 'taken away and given to somebody else');
same(null, $lost->result, 'also a result of null');
same(true, $other->release(), 'the new holder did not notice');
throws(RedisLock\LostException::class, fn () => $lock->synchronized(function (int $fence, RedisLock $lock) {
	client()->forceRelease('job');
	same(false, $lock->renew(), 'it cannot be renewed');
}), 'taken away and noticed by renew()', 'the lock was lost');

// The message tells what became of it.
$lock = client()->lock('job', 60.0);
throws(RedisLock\LostException::class, fn () => $lock->synchronized(fn () => redis()->must('DEL', lock_key('job'))), 'it says so', 'the lock was lost');

// An exception of the callback always comes through unchanged, whatever became of the lease.
$lock = client()->lock('job', 0.05);
$mine = new DomainException('mine');
same($mine, throws(DomainException::class, fn () => $lock->synchronized(function (int $fence, RedisLock $lock) use ($outlive, $mine) {
	$outlive($lock);
	throw $mine;
}, 10.0), 'an exception after the lease ended'), 'is the same object');
same(null, $mine->getPrevious(), 'unchanged');

// What was renewed is not lost.
$lock = client()->lock('job', 1.0);
same('renewed', $lock->synchronized(function (int $fence, RedisLock $lock) {
	$end = redis()->expiresAt(lock_key('job'));
	$lock->renew(60.0);
	wait_until(function () use ($end) {
		[$seconds, $micro] = redis()->must('TIME');
		return $seconds * 1000 + intdiv((int) $micro, 1000) > $end;
	}, 'the first lease is over');
	return 'renewed';
}), 'renewed in time');

// The lease ended before the work began: no mistake of the caller, who had just acquired the lock.
$lock = client()->lock('short', 0.05);
$lock->acquire(10.0);
$outlive($lock);
throws(RedisLock\LostException::class, fn () => $lock->guard(fn () => check(false, 'it must not run')), 'guard() comes too late', 'its lease had expired');
$lock->release();
throws(RedisLock\RedisLockError::class, fn () => $lock->guard(fn () => check(false, 'it must not run')), 'guard() without a lock', 'does not hold');

// guard() looks at the lease at the end, too. Who gave the lock back in the callback has not lost it.
$lock = client()->lock('short', 0.5);
$lock->acquire(10.0);
$problem = throws(RedisLock\LostException::class, fn () => $lock->guard(function () use ($lock, $outlive) {
	$outlive($lock);
	return 'paid';
}), 'guard() ends too late', 'its lease expired before the callback returned');
same('paid', $problem->result, 'with the result of the callback');
$lock = client()->lock('short');
$lock->acquire(10.0);
same(true, $lock->guard(fn () => $lock->release()), 'released in guard()');
done();
?>
--EXPECT--
27 checks passed
