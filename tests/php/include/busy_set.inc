<?php

declare(strict_types=1);

/** Holds each name of some lock sets in turn, and checks that the set's exception names that lock. */
function check_busy_sets(RedisLock\Client $client, string $deployment): void
{
	// A set takes three or more locks in batches, and PHP turns a numeric array key into an integer.
	foreach ([['alone'], ['72', '71'], ['n5', 'n4', 'n3', 'n2', 'n1']] as $names) {
		$set = $client->locks($names, 120.0);
		foreach ([0.0, 0.02] as $wait) {
			foreach ($names as $name) {
				$holder = $client->lock($name, 120.0);
				$holder->acquire(30.0);
				$token = $holder->detach();
				throws(
					RedisLock\NotAcquiredException::class,
					fn () => $set->synchronized(fn () => null, $wait),
					"$deployment, with a wait of $wait s",
					"Lock \"$name\": could not be acquired because another owner holds it",
				);
				$client->release($name, $token);
				// The refused set has not waited for its releases, which could still make an earlier name busy.
				$set->synchronized(fn () => null, 30.0);
			}
		}
	}
}
