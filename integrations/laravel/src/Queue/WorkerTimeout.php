<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Queue;

use Illuminate\Contracts\Queue\Job;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\Worker;
use WeakReference;

/**
 * Follows the queue worker of this process, to tell which timeout applies to the code that is running. Laravel sets one
 * alarm for the job that the worker took from the queue, and none for the synchronous jobs that this job runs.
 *
 * @internal
 */
final class WorkerTimeout
{
	/** The worker's --timeout in seconds, where 0 is no limit. Null in Laravel 11, with --once, and without a worker. */
	public ?int $option = null;

	/** As $option, but it is kept when the worker stops and the process goes on. */
	public int $lastOption = 0;

	/** @var WeakReference<Job>|null weak, because a listener's exception can hide a job's end */
	private ?WeakReference $job = null;

	public function begin(Job $job): void
	{
		if (!$job instanceof SyncJob) {
			$this->job = WeakReference::create($job);
		}
	}

	public function end(Job $job): void
	{
		if ($this->job?->get() === $job) {
			$this->job = null;
		}
	}

	/** The job that the worker took from its queue, if one is running. */
	public function job(): ?Job
	{
		return $this->job?->get();
	}

	/**
	 * Whether the worker is known to end its job at the timeout. Laravel 13 can let the job go on instead, and the
	 * failed() method of a job may run when the alarm has already gone off.
	 */
	public function willEndJob(): bool
	{
		// @phpstan-ignore-next-line Laravel 13 has this property
		$kills = Worker::$killOnTimeout ?? true;
		return $this->option !== null && self::isEnforced() && $kills && $this->job()?->hasFailed() === false;
	}

	/** Without pcntl, Laravel ignores every timeout. */
	public static function isEnforced(): bool
	{
		return extension_loaded('pcntl');
	}
}
