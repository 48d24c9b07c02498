--TEST--
synchronizedRead() runs a callback as a reader; downgrade() of a lost lock returns null, and upgrade() throws
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/permits.inc';

// No writer waits here. If one has just given up waiting when downgrade() is called, Redis still counts it as
// waiting, and can keep new readers out for about 1.2 seconds.
$client = client();
[$lock, $other] = [$client->lock('job', 60.0), $client->lock('job', 60.0)];
$seen = $lock->synchronizedRead(fn (int $fence, RedisLock $given) => [
	$fence === $lock->fence(), $given === $lock, $other->acquire(), $other->synchronizedRead(fn () => 'read'),
], wait: 1.0, grace: INF);
same([true, true, null, 'read'], $seen, 'admits readers and excludes writers');
throws(DomainException::class, fn () => $lock->synchronizedRead(fn () => throw new DomainException()), 'rethrows');
check($other->acquire() > 0, 'releases either way');
throws(RedisLock\NotAcquiredException::class, fn () => $lock->synchronizedRead(fn () => 1), 'a writer excludes it');
throws(RedisLock\RedisLockError::class, fn () => $other->synchronizedRead(fn () => 1), 'held', 'synchronizedRead');
$other->release();
$lose = fn () => $client->forceRelease('job');
throws(RedisLock\LostException::class, fn () => $lock->synchronizedRead($lose), 'reports a loss');
throws(ValueError::class, fn () => $lock->synchronizedRead(fn () => 1, grace: -1.0), 'checks the grace time');

foreach (['downgrade' => 'write', 'upgrade' => 'read'] as $method => $wants) {
	$refuses = fn (RedisLock $lock, string $when) => $method === 'downgrade'
		? same(null, $lock->downgrade(), "downgrade() $when")
		: throws(RedisLock\RedisLockError::class, $lock->upgrade(...), "upgrade() $when");
	take($lock, $wants, 30.0);
	$lose();
	same(false, $lock->renew(), 'the loss is known');
	$refuses($lock, 'after a known loss');
	$short = $client->lock($method, 0.2);
	take($short, $wants, 30.0);
	wait_until(fn () => !$short->isHeld(), 'the lease ends');
	$refuses($short, 'after the lease');
	$short->release();
	throws(RedisLock\RedisLockError::class, $short->$method(...), "$method() after release()");
}
done();
--EXPECT--
15 checks passed
