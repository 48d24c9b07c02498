<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use Closure;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Queue\Events\JobAttempted;
use Illuminate\Queue\Events\JobProcessed;
use Illuminate\Queue\InteractsWithQueue;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Jobs\Job as BaseJob;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Carbon;
use LogicException;
use RedisLock\Laravel\Locking\Busy;
use RedisLock\Laravel\Locking\Terms;
use RedisLock\Laravel\Queue\Caller;
use RedisLock\Laravel\Queue\JobLabel;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Laravel\Queue\JobsTable;
use RedisLock\Laravel\Queue\MockedJob;
use RedisLock\Laravel\Queue\QueuedJobs;
use ReflectionMethod;

/**
 * Releases a job back onto its queue, once Admission has decided that it does not run now.
 *
 * @internal
 */
final class Requeue
{
	/** @param string $lock the name of the lock that the job has asked for last */
	public function __construct(
		private readonly object $job,
		private readonly Terms $terms,
		private readonly string $lock,
		private readonly ?Snoozing $snoozing,
		private readonly Caller $caller,
	) {
	}

	/**
	 * Releases the job with a growing delay. Throws if the job has no queue to return to.
	 *
	 * @param Contention|null $contention null: this delivery counts towards the job's tries
	 */
	public function withBackoff(?Contention $contention): void
	{
		$job = $this->job;
		$isReleasable = method_exists($job, 'release') && method_exists($job, 'attempts');
		if (!$isReleasable && JobLabel::queued($job) !== null) {
			throw new LogicException($job::class . ' needs the trait InteractsWithQueue, '
				. 'so that it can be released back onto the queue when its lock is already held.');
		}
		if (!$isReleasable || !isset($job->job) || $job->job instanceof SyncJob) {
			throw Busy::ofSynchronousJob($this->lock, $this->terms);
		}
		$delay = $this->delay((int) MockedJob::ask($job->job, $job->attempts(...)), $contention);
		if ($contention === null || $this->snoozing === null) {
			$delay = $contention?->refund($delay) ?? $delay;
			$this->whenSafe($job->job, static fn () => $job->release($delay));
		} elseif ($contention->job instanceof DatabaseJob) {
			// Refund later, because earlier middleware would otherwise read the wrong number of attempts.
			$this->whenSafe($contention->job, fn () => $this->refundAndRelease($contention, $delay));
		} else {
			// Refund now, so that the job keeps its try if the worker dies before the release.
			$delay = $this->refund($contention, $delay);
			$this->whenSafe($contention->job, fn () => $this->release($contention, $delay));
		}
	}

	/** Releases a job that has had its lock, only so that Laravel restores the job's models again. */
	public function forCurrentModels(Contention $contention): void
	{
		// Use no delay the first time, because this job is about to release the lock itself. A job that can be woken
		// still gets its delay.
		$returnsAtOnce = $contention->refunds === 0 && $this->snoozing === null;
		$delay = $returnsAtOnce ? 0 : $this->delay($contention->job->attempts(), $contention);
		$contention->hadLock = true;
		$this->whenSafe($contention->job, fn () => $this->refundAndRelease($contention, $delay), forModels: true);
	}

	/**
	 * Runs $step, which releases or fails the job, at the earliest safe moment: at once, when the job's middleware has
	 * returned (JobProcessed), or after the listeners for that event (JobAttempted). Without a worker, or if a test
	 * fakes the event, the step runs at once. Early is better, because if the worker exits in a listener, the job stays
	 * reserved until retry_after.
	 *
	 * @param mixed $job the queue's job, or a test's double of it
	 * @param bool $forModels the job has had its lock, but its models could not be reloaded
	 */
	public function whenSafe(mixed $job, Closure $step, bool $forModels = false): void
	{
		$isSnoozedRow = $this->snoozing !== null && $job instanceof DatabaseJob;
		$event = match (true) {
			// Wait until the worker has finished with these jobs. They can return at once, because they have no delay
			// or can be woken. Until then, a tenant's database may also hide the queue's tables.
			$forModels, $isSnoozedRow => JobAttempted::class,
			// Run the step at once, because another driver's release(), or the job's own, may decide to delete or fail
			// the job instead.
			!Contention::knows($job), $this->snoozing === null && self::overridesRelease($this->job) => null,
			// Wait until the end, or the next worker would find the marker with which Laravel 13 detects a crash.
			self::countsCrashes($job) => JobAttempted::class,
			// Wait for the earlier middleware. It may hold a lock of its own, which the next worker would find busy,
			// because a delay can end at once.
			!$this->caller->isRepeatable => JobProcessed::class,
			default => null,
		};
		if ($event === null || !$job instanceof BaseJob || !$job instanceof Job || !JobRun::canWaitFor($event, $job)) {
			$step();
			return;
		}
		JobRun::markReleased($job);
		$postponed = static function () use ($job, $step, $isSnoozedRow): void {
			// Skip the step if the application has called fail() or release() itself. For a snoozed row, the UPDATE in
			// releaseInPlace() checks for such a release.
			if (!$job->hasFailed() && ($isSnoozedRow || !QueuedJobs::hasReturned($job))) {
				$step();
			}
		};
		JobRun::after($job, $postponed, isEarly: $event === JobProcessed::class);
	}

	private static function countsCrashes(Job $job): bool
	{
		return ($job->payload()['countCrashesAsExceptions'] ?? false) && $job->maxExceptions() !== null;
	}

	private static function overridesRelease(object $job): bool
	{
		$original = new ReflectionMethod(InteractsWithQueue::class, 'release');
		return (new ReflectionMethod($job, 'release'))->getFileName() !== $original->getFileName();
	}

	private function refundAndRelease(Contention $contention, int $delay): void
	{
		// Do not release a job that middleware has deleted, because that middleware may have dispatched a copy of the
		// job.
		if (!$contention->job->isDeleted()) {
			$this->release($contention, $this->refund($contention, $delay));
		}
	}

	/** @return int as for Contention::refund() */
	private function refund(Contention $contention, int $delay): int
	{
		return $contention->refund($delay, $this->snoozing?->payloadFields() ?? []);
	}

	private function release(Contention $contention, int $delay): void
	{
		if ($this->snoozing !== null && $contention->job instanceof DatabaseJob) {
			self::releaseInPlace($contention->job, $delay);
		} else {
			$contention->job->release($delay);
		}
		$this->snoozing?->snoozed($delay);
	}

	/**
	 * Releases a database job by updating its row, so that a snoozed job keeps its position. Laravel's release() would
	 * insert a new row behind all others.
	 */
	private static function releaseInPlace(DatabaseJob $job, int $delay): void
	{
		// @phpstan-ignore property.notFound (the record has the row's columns)
		$reservedAt = $job->getJobRecord()->reserved_at;
		$row = ['queue' => $job->getQueue(), 'id' => $job->getJobId(), 'reserved_at' => $reservedAt];
		JobsTable::of($job)->where($row)->update([
			'payload' => $job->getRawBody(),
			'attempts' => $job->attempts(),
			'reserved_at' => null,
			'available_at' => Carbon::now()->getTimestamp() + $delay,
		]);
		JobRun::markReleased($job);
	}

	private function delay(int $attempts, ?Contention $contention): int
	{
		[$first, $most] = $this->terms->delays();
		$earlierDeliveries = max($attempts, 1) - 1 + ($contention->refunds ?? 0);
		$delay = (int) min($most, $first * 2 ** min($earlierDeliveries, 30));
		// Jitter, so that jobs that arrived together do not return together.
		return random_int((int) ceil($delay / 2), $delay);
	}
}
