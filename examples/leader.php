<?php

/*
 * Every worker calls lead() in a loop, and one of them leads. See docs/recipes/batch-jobs.md#a-leader-among-workers.
 * The signal handler at the end needs the pcntl extension.
 */

declare(strict_types=1);

/** Renews the lock, and retries while Redis is unreachable, because no other worker can lead until the lock expires. */
function renew_through_outage(RedisLock $lock): bool
{
	do {
		try {
			return $lock->renew();
		} catch (RedisLock\FailureException $problem) {
			error_log($problem->getMessage());
			sleep(1);
		}
	} while ($lock->isHeld());
	return false;
}

function lead(callable $step, float $pause = 1.0, float $lease = 30.0): string
{
	$lock = new RedisLock('leader', ttl: $lease, label: 'leader'); // the label lets "redislock ls" show who leads
	try {
		$fence = $lock->acquire(); // do not wait, because the contention alert counts every wait that runs out
		if ($fence === null) {
			usleep((int) ($pause * 1e6));
			return 'standby';
		}
		while (renew_through_outage($lock)) { // renewing between steps also replaces a leader that hangs
			if (!$step($fence)) { // much shorter than the lease
				return 'finished';
			}
		}
	} catch (RedisLock\RedisLockException $problem) {
		error_log($problem->getMessage());
		sleep(1); // without Redis, nobody leads
		renew_through_outage($lock); // if a step has failed, wait until Redis can receive the release
	}
	return 'lost';
}

$steps = 3;
$step = function (int $fence) use (&$steps): bool {
	return --$steps > 0; // do some work; return false to shut down
};

$stop = false;
pcntl_async_signals(true);
foreach ([SIGTERM, SIGINT, SIGQUIT] as $signal) { // Docker's php-fpm images stop with SIGQUIT
	pcntl_signal($signal, function () use (&$stop): void {
		$stop = true; // the leader finishes its step, and releases the lock for the next one
	});
}
do {
	$outcome = lead(function (int $fence) use ($step, &$stop): bool {
		return !$stop && $step($fence);
	});
} while ($outcome !== 'finished' && !$stop);
echo "$outcome\n";
