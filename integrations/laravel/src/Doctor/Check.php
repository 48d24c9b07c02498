<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Doctor;

use Closure;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Cache\LockStores;
use Throwable;

/**
 * Runs one check of the doctor command. If it crashes, that becomes a finding, and the other checks still run.
 *
 * @internal
 */
final class Check
{
	/**
	 * @param string $subject what the check examines
	 * @param Closure(): list<array<string, string>> $find
	 * @return list<array<string, string>>
	 */
	public static function run(string $subject, Closure $find): array
	{
		try {
			return $find();
		} catch (Throwable $problem) {
			// An invalid setting is already a finding.
			$known = array_column(SettingsCheck::findings(app(LockStores::class)), 'what');
			$isKnown = in_array($problem->getMessage(), $known, true);
			return $isKnown ? [] : [Report::ofCrash("The check of $subject", $problem)->finding()];
		}
	}
}
