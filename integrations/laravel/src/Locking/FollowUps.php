<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\WorkerOptions;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\Environment;
use Throwable;

/**
 * Lets a test's "sync" queue run a job after its caller has released their common lock, as a real queue would. If the
 * job joined that lock, it would run in the middle of its caller's work, whose next save could then overwrite it.
 *
 * @internal
 */
final class FollowUps
{
	/** @var list<SyncJob> not in the container, because the work may replace that before it releases its lock */
	private static array $jobs = [];

	private static bool $isRunning = false;

	/** Only in a test does "sync" stand in for a real queue. Elsewhere, the caller may rely on the job's outcome. */
	public static function applyTo(string $name, Terms $terms): bool
	{
		$isSame = static fn (RunningLock $one): bool => $one->name === $name && $one->limit === $terms->limit;
		return array_filter(self::held(), $isSame) !== [] && Environment::isTest();
	}

	public static function add(SyncJob $job): void
	{
		// Mark the job as released, so that Laravel does not go on with its chain or batch. Keep its payload, because
		// that has the owner of a unique job's lock.
		$job->release();
		self::$jobs[] = new SyncJob(app(), $job->getRawBody(), $job->getConnectionName(), $job->getQueue());
	}

	/** Runs the jobs if this was the last lock, and then throws the first of their exceptions. */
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
					// The sync queue has no second try, but the worker only fails a job that has none left.
					if (!$job->hasFailed()) {
						$job->fail($problem);
					}
				}
			}
		} finally {
			// A fiber that is destroyed here must not stop the follow-ups of later tests.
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
