--TEST--
A renewed lock that runs out during a pause counts as expired, and one that Redis has lost counts as lost
--EXTENSIONS--
redislock
--SKIPIF--
<?php require __DIR__ . '/../include/skipif_slow.inc'; ?>
--FILE--
<?php

require __DIR__ . '/../include/shared.inc';
require_once __DIR__ . '/../include/process.inc';

$code = <<<'PHP'
	[$kind, $name, $ttl] = $argument;
	$client = client(timeout: 30.0);
	$lock = match ($kind) {
		'lock' => $client->lock($name, $ttl, renewFor: 600.0),
		'semaphore' => $client->semaphore($name, 1, $ttl, renewFor: 600.0),
		'set' => $client->locks([$name], $ttl, renewFor: 600.0),
	};
	$loss = function (callable $call): ?RedisLock\LostException {
		try {
			$call();
			return null;
		} catch (RedisLock\LostException $lost) {
			return $lost;
		}
	};
	$seen = [];
	$seen[] = $loss(function () use ($lock, $loss, &$seen): void {
		$lock->synchronized(function () use ($lock, $loss, &$seen): void {
			tell('held');
			hear();
			wait_until(fn () => !$lock->isHeld(), 'the lock is gone');
			// The cause must be the same before and after the thread has asked Redis.
			wait_until(function () use ($lock, $loss, &$seen): bool {
				$seen[] = $lost = $loss($lock->assertHeld(...));
				return str_contains($lost->getMessage(), 'the lock has been lost');
			}, 'the thread has asked Redis');
		});
	});
	$expired = array_values(array_unique(array_map(fn ($lost) => $lost->leaseExpired, $seen)));
	tell([$expired, RedisLock::stats()['lost'], RedisLock::stats()['released_late']]);
	PHP;

$client = client(timeout: 30.0);
$holders = [];
foreach (['lock', 'semaphore', 'set'] as $kind) {
	$deleted = new Worker($code, [$kind, "deleted $kind", 9.0]);
	$deleted->hear();
	redis()->must('DEL', lock_key("deleted $kind"), side_key(lock_key("deleted $kind"), 'holders'));

	$paused = new Worker($code, [$kind, "paused $kind", 2.0]);
	$paused->hear();
	$paused->signal('STOP');
	$holders[$kind] = [$deleted, $paused];
}
foreach ($holders as $kind => [$deleted, $paused]) {
	wait_until(fn () => !$client->inspect("paused $kind")['held'], "the $kind has expired");
	$paused->signal('CONT');
	same([[true], 0, 1], $paused->ask('go on'), "a $kind after a pause");
	same([[false], 1, 0], $deleted->ask('go on'), "a deleted $kind");
}
done();
--EXPECT--
6 checks passed
