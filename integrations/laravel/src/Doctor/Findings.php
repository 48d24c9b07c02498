<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Doctor;

use Closure;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Config\ConfigReports;
use RedisLock\Laravel\Tasks\TaskReports;
use RedisLock\Pdo\Console\Finding;
use Throwable;

/**
 * Lists everything that the doctor command finds in the application.
 *
 * @internal
 */
final class Findings
{
	public function __construct(private readonly LockStores $stores)
	{
	}

	/** @return list<Finding> */
	public function all(): array
	{
		return [
			...SettingsCheck::findings($this->stores),
			...$this->ofIgnoredSettings(),
			...$this->check('the cache stores', CacheCheck::findings(...)),
			...$this->check('the fence tables', TableCheck::findings(...)),
		];
	}

	/** @return list<Finding> what the application asks for, but does not get */
	public function ofIgnoredSettings(): array
	{
		return array_values(array_column([
			...$this->check('the configuration', ConfigReports::all(...)),
			...$this->check('the tasks', TaskReports::all(...)),
			...$this->check('the binding of RedisLock\Client', ClientCheck::findings(...)),
		], null, 'what'));
	}

	/**
	 * If a check crashes, that becomes a finding, and the other checks still run.
	 *
	 * @param string $subject what the check examines
	 * @param Closure(LockStores): list<Finding> $find
	 * @return list<Finding>
	 */
	private function check(string $subject, Closure $find): array
	{
		try {
			return $find($this->stores);
		} catch (Throwable $problem) {
			// An invalid setting is already a finding.
			$known = array_column(SettingsCheck::findings($this->stores), 'what');
			$isKnown = in_array($problem->getMessage(), $known, true);
			return $isKnown ? [] : [Report::ofCrash("The check of $subject", $problem)];
		}
	}
}
