<?php

declare(strict_types=1);

require_once __DIR__ . '/../keeper/kept.inc';

const KINDS = ['lock', 'reader', 'semaphore', 'set'];

/** A self-renewing lock of that kind, held under the name "job". */
function hold(string $kind = 'lock', float $ttl = 1.5): RedisLock\GuardedMutex|RedisLock\MutexSet
{
	take_away('job', 'first', 'last');
	$lock = match ($kind) {
		'lock', 'reader' => client()->lock('job', $ttl, renewFor: 600.0),
		'semaphore' => client()->semaphore('job', 2, $ttl, renewFor: 600.0),
		'set' => client()->locks(['first', 'job', 'last'], $ttl, renewFor: 600.0),
	};
	if ($kind === 'reader') {
		$lock->acquireRead(30.0);
	} else {
		$lock->acquire(30.0);
	}
	return $lock;
}

/** Takes "job" away, and returns when the renewal thread has noticed. */
function lose_job(object $lock): void
{
	take_away('job');
	while ($lock->isHeld()) {
		usleep(2000);
	}
	idle(25);
}

/** Gives PHP that many chances to interrupt the caller, 2 ms apart. */
function idle(int $rounds): void
{
	while ($rounds-- > 0) {
		usleep(2000);
	}
}

function stops(callable $check): bool
{
	try {
		$check();
		return false;
	} catch (RedisLock\LostException) {
		return true;
	}
}
