<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\WorkerOptions;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\Environment;
use Throwable;

/**
 * Postpones a job on a test's "sync" queue until its caller has released a lock that the job needs too, as a real queue
 * would. If the job shared the caller's lock instead, it would run in the middle of the caller's work, and the caller's
 * next save could overwrite the job's changes.
 *
 * @internal
 */
final class FollowUps
{
	/**
	 * @var list<SyncJob> the postponed jobs. They are not kept in the container, because the work may replace the
	 *        container before it releases its lock
	 */
	private static array $jobs = [];

	private static bool $isRunning = false;

	/**
	 * Whether a job that needs this lock is postponed. That only happens in a test, where "sync" stands in for a real
	 * queue. Elsewhere, the caller may rely on the job's outcome.
	 */
	public static function applyTo(string $name, Terms $terms): bool
	{
		$isSame = static fn (RunningLock $one): bool => $one->name === $name && $one->limit === $terms->limit;
		return array_filter(self::held(), $isSame) !== [] && Environment::isTest();
	}

	public static function add(SyncJob $job): void
	{
		// Mark the job as released, so that Laravel does not go on with its chain or batch. Give the copy the same
		// payload, which names the owner of a unique job's lock.
		$job->release();
		self::$jobs[] = new SyncJob(app(), $job->getRawBody(), $job->getConnectionName(), $job->getQueue());
	}

	/**
	 * Runs the postponed jobs once the last lock has been released. If any of them throw, the first exception is thrown
	 * at the end.
	 */
	public static function afterRelease(): void
	{
		if (self::$jobs === [] || self::$isRunning || self::held() !== []) {
			return;
		}
		self::$isRunning = true;
		$failure = null;
		try {
			while (($job = array_shift(self::$jobs)) !== null) {
				try {
					app('queue.worker')->process($job->getConnectionName(), $job, new WorkerOptions());
				} catch (Throwable $problem) {
					$failure ??= $problem;
					// Fail the job ourselves. The sync queue never retries a job, but the worker only fails a job that
					// has no tries left.
					if (!$job->hasFailed()) {
						$job->fail($problem);
					}
				}
			}
		} finally {
			// Reset the flag in any case, so that a fiber that is destroyed here does not block the postponed jobs of
			// later tests.
			self::$isRunning = false;
		}
		if ($failure !== null) {
			throw $failure;
		}
	}

	/** @return array<RunningLock> */
	private static function held(): array
	{
		return array_filter(RunningLock::all(), static fn (RunningLock $one): bool => $one->acquiredAt !== null);
	}
}
