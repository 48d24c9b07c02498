<?php

/*
 * Every worker calls lead() in a loop, and one of them leads. See docs/recipes.md#a-leader-among-workers.
 */

declare(strict_types=1);

function lead(callable $step, float $wait = 60.0, float $lease = 30.0): string
{
	$lock = new RedisLock('leader', ttl: $lease);
	try {
		$fence = $lock->acquire($wait);
		if ($fence === null) {
			return 'standby';
		}
		while ($lock->renew()) { // renewing between steps also replaces a leader that hangs
			if (!$step($fence)) { // much shorter than the lease
				return 'finished';
			}
		}
	} catch (RedisLock\RedisLockException $problem) {
		error_log($problem->getMessage());
		sleep(1); // without Redis, nobody leads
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
