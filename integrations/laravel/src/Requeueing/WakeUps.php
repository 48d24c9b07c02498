<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use RedisLock\Laravel\Queue\JobRun;

/**
 * Wakes one snoozed job for each of a job's locks when that job ends. All locks are handled together, so that a job
 * with a list searches the queue only once if nobody waits.
 *
 * @internal
 */
final class WakeUps
{
	/** @var array<int, SnoozedJobs> by object ID */
	private array $locks = [];

	public function __construct(private readonly Contention $contention)
	{
	}

	public function add(SnoozedJobs $lock): void
	{
		if ($this->locks === []) {
			JobRun::after($this->contention->job, $this->run(...));
		}
		$this->locks[spl_object_id($lock)] = $lock;
	}

	private function run(): void
	{
		if ($this->locks !== []) {
			SnoozedJobs::wakeOneOfEach(array_values($this->locks), $this->contention->refunds > 0);
		}
	}
}
