<?php

/*
 * Every worker calls lead() in a loop, and one of them leads. See docs/recipes/batch-jobs.md#a-leader-among-workers.
 */

declare(strict_types=1);

/** Retries while Redis is away, because no other worker could lead before the lock has expired. */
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

function lead(callable $step, float $wait = 60.0, float $lease = 30.0): string
{
	$lock = new RedisLock('leader', ttl: $lease);
	try {
		$fence = $lock->acquire($wait);
		if ($fence === null) {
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
do {
	$outcome = lead($step);
} while ($outcome !== 'finished');
echo "$outcome\n";
