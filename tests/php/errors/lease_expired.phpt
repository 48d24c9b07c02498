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
		}
		$lock = $make($name .= ' in the callback', $ttl);
		lost($expired, fn () => $lock->synchronized(fn () => $lose($lock, $name), 30.0), $name);
	}
	$lock = $make($name = "$kind, found at the release", 600.0);
	lost(false, fn () => $lock->synchronized(fn () => $client->forceRelease($name)), $name);
}

$lock = $client->lock('renewed', 0.2, renewFor: 0.2);
$lock->acquire(30.0);
wait_until(fn () => !$lock->isHeld(), 'renewFor is over');
lost(true, $lock->assertHeld(...), 'renewFor');
done();
--EXPECTF--
%d checks passed
