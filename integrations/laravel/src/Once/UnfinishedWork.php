<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Once;

use Closure;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Connection;
use Illuminate\Queue\Jobs\SyncJob;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Table\RecordedId;
use RedisLock\Pdo\Table\Unfinished;
use RedisLock\Pdo\Writes\UnfinishedException;

/**
 * Decides when to stop a caller whose once() ID is flagged as unfinished. If the callback has called release() or
 * fail(), the caller stops as soon as no transaction is open, because a rollback could lose the record of a payment. If
 * after-commit work was lost, the exception comes at the job's end.
 *
 * @internal
 */
final class UnfinishedWork
{
	/**
	 * @param list<RunningLock> $locks all locks of the work
	 * @return Job|null the work's own entry in a real queue. Null for other work, such as a run() inside a job, which
	 *        must pass the exception on to that job
	 */
	public static function begin(array $locks): ?Job
	{
		$queued = JobRun::innermost()?->job();
		foreach ($locks as $running) {
			$running->queued = $queued;
		}
		return $queued === ($locks[0]->holder->job ?? null) && !$queued instanceof SyncJob ? $queued : null;
	}

	/**
	 * Throws if the work has met a flagged ID. This does nothing once the lock has ended, although the caller's
	 * transaction may commit later.
	 */
	public static function throwIfFlagged(RunningLock $running): void
	{
		if ($running->flagged !== null) {
			throw $running->flagged;
		}
	}

	/** @param Job|null $queued the result of begin() */
	public static function fail(?Job $queued, UnfinishedException $problem): void
	{
		if (!$queued?->isDeletedOrReleased()) {
			throw $problem;
		}
		// Only report the problem, because Laravel cannot fail a job that has deleted itself, and would fail a released
		// job twice.
		report($problem);
	}

	/**
	 * Stops a job whose callback has just called release() or fail(). The job's next steps would otherwise rely on work
	 * that the callback has not finished.
	 */
	public static function gaveUp(Connection $db, string $id): void
	{
		self::afterCommits($db, static fn () => throw UnfinishedException::ofAbandoned($id));
	}

	/**
	 * @throws UnfinishedException at once if the caller has no running lock of its own, at whose end the exception
	 *        could be thrown
	 */
	public static function skipped(Connection $db, ?Claim $claim, string $id, ?RecordedId $row): void
	{
		$cause = $row?->cause();
		if ($row === null || $cause === null) {
			return;
		}
		$problem = UnfinishedException::of($id, $cause);
		if ($row->unfinished === null) {
			// Only report the problem, because an older version has stored this flag, and promised that its flags never
			// fail a later call.
			rescue(static fn () => report($problem), report: false);
			return;
		}
		$running = $claim === null ? null : RunningLock::withClaim($claim);
		// Check that the lock belongs to the running job, because a synchronous job that another job dispatches shares
		// the claim of its sender.
		if ($running === null || $running->queued !== JobRun::innermost()?->job()) {
			throw $problem;
		}
		$running->flagged ??= $problem;
		if ($row->unfinished !== Unfinished::AfterCommit) {
			self::afterCommits($db, static fn () => self::throwIfFlagged($running));
		}
	}

	/**
	 * Runs $stop after the open transactions have committed. Laravel's afterCommit() is not enough, because it only
	 * waits for the connection that has begun its transaction last.
	 */
	private static function afterCommits(Connection $db, Closure $stop): void
	{
		if (app('db.transactions')->callbackApplicableTransactions()->isEmpty()) {
			$stop();
		} else {
			$db->afterCommit(static fn () => self::afterCommits($db, $stop));
		}
	}
}
