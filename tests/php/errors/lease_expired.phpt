--TEST--
LostException::$leaseExpired tells a lease that ran out from a lock that was taken away
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif.inc'; ?>
--FILE--
<?php
require __DIR__ . '/../include/shared.inc';

function lost(bool $expired, callable $call, string $what): void
{
	$lost = throws(RedisLock\LostException::class, $call, $what);
	same($expired, $lost?->leaseExpired, "$what: leaseExpired of \"{$lost?->getMessage()}\"");
}

$client = client(timeout: 30.0);
$kinds = [
	'lock' => fn (string $name, float $ttl) => $client->lock($name, $ttl),
	'semaphore' => fn (string $name, float $ttl) => $client->semaphore($name, 2, $ttl),
	'set' => fn (string $name, float $ttl) => $client->locks([$name], $ttl),
];
foreach ($kinds as $kind => $make) {
	foreach (['ran out' => true, 'taken away' => false] as $how => $expired) {
		$lose = function (object $lock, string $name) use ($client, $expired): void {
			if (!$expired) {
				same([true, false], [$client->forceRelease($name), $lock->renew()], "$name is taken away");
			}
			wait_until(fn () => !$lock->isHeld(), "$name is not held");
		};
		$ttl = $expired ? 0.05 : 600.0;
		$lock = $make($name = "$kind, $how", $ttl);
		lost(false, $lock->assertHeld(...), "$name: before the acquire");
		$lock->acquire(30.0);
		$lose($lock, $name);
		lost($expired, $lock->assertHeld(...), "$name: assertHeld()");
		if ($expired) {
			lost(true, fn () => $lock->guard(fn () => 1), "$name: guard()");
			wait_until(fn () => !$client->inspect($name)['held'], "$name has expired in Redis");
			same(false, $lock->renew(), "$name: renew()");
			lost(true, $lock->assertHeld(...), "$name: after renew()");
			$lock->renew(); // A second refusal must not change the cause.
			lost(true, $lock->assertHeld(...), "$name: after another renew()");
		}
		$lock = $make($name .= ' in the callback', $ttl);
		lost($expired, fn () => $lock->synchronized(fn () => $lose($lock, $name), 30.0), $name);
	}
	$lock = $make($name = "$kind, found at the release", 600.0);
	lost(false, fn () => $lock->synchronized(fn () => $client->forceRelease($name)), $name);
}

// If a pause keeps the renewal from Redis, the lock ends for another reason. The next lease is longer.
$ttl = 0.1;
$lock = wait_until(function () use ($client, &$ttl): ?RedisLock {
	$ttl *= 2;
	$lock = $client->lock("renewed $ttl", $ttl, renewFor: $ttl);
	$lock->acquire(30.0);
	wait_until(fn () => !$lock->isHeld(), 'the lease is over');
	$lost = throws(RedisLock\LostException::class, $lock->assertHeld(...), 'the lease is over');
	return preg_match('/could not be renewed|has been lost/', (string) $lost?->getMessage()) ? null : $lock;
}, 'renewFor is over');
lost(true, $lock->assertHeld(...), 'renewFor');
done();
--EXPECTF--
%d checks passed
