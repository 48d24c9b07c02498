<?php

declare(strict_types=1);

namespace RedisLock\Tool\Run;

use RedisLock\Client;
use RedisLock\RedisLockException;
use RedisLock\Tool\Redis\HolderDetails;

/** Tells the user of `run` who has a busy lock. */
final class Holder
{
	/** Returns null if the holder has stored no details. A failure does so too, because it must not change the status. */
	public static function describe(Client $client, string $name): ?string
	{
		try {
			$state = $client->inspect($name, details: true);
		} catch (RedisLockException) {
			return null;
		}
		$holders = $state['holders'] ?? [$state];
		foreach ($holders as $holder) {
			if (isset($holder['details'])) {
				$role = match (true) {
					count($holders) > 1 => 'one of ' . count($holders) . ' holders',
					$holder['minHold'] ?? false => 'finished, but in its minimum hold time',
					default => 'holder',
				};
				return "$role: " . (new HolderDetails(...$holder['details']))->summary();
			}
		}
		return null;
	}
}
