<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Once;

use Closure;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Connection;
use Illuminate\Queue\Jobs\SyncJob;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Table\RecordedId;
use RedisLock\Pdo\Table\Unfinished;
use RedisLock\Pdo\Writes\UnfinishedException;

/**
 * Decides when a flagged ID stops its caller. If a callback has given up, that is as soon as no transaction is open,
 * because a rollback could lose the record of a payment. After lost after-commit work, it is at the job's end.
 *
 * @internal
 */
final class UnfinishedWork
{
	/** @var array<int, self> one for each running fenced job, by the object id of its claim */
	private static array $ofClaim = [];

	/** The first flag that the job has met. */
	private ?UnfinishedException $problem = null;

	private function __construct(private readonly ?Job $queued)
	{
	}

	/** Runs the work of a job or a callback, and fails it if it has skipped a flagged ID. */
	public static function checkJob(object $job, Claim $claim, Closure $work): mixed
	{
		$queued = JobRun::innermost()?->job();
		$check = self::$ofClaim[spl_object_id($claim)] = new self($queued);
		// A run() inside a job must leave the exception to that job.
		$hasQueue = $queued !== null && $queued === ($job->job ?? null) && !$queued instanceof SyncJob;
		try {
			$result = $work();
			$check->throwIfFlagged();
			return $result;
		} catch (UnfinishedException $problem) {
			if (!$hasQueue || !$queued->isDeletedOrReleased()) {
				throw $problem;
			}
			// Laravel cannot fail a job that has deleted itself, and would fail a released one twice.
			report($problem);
			return null;
		} finally {
			unset(self::$ofClaim[spl_object_id($claim)]);
			$check->problem = null;
		}
	}

	/** Stops a job whose callback has just called release() or fail(). Its next steps would build on that work. */
	public static function gaveUp(Connection $db, string $id): void
	{
		self::afterCommits($db, static fn () => throw UnfinishedException::ofAbandoned($id));
	}

	/** @throws UnfinishedException at once if no middleware of ours sees the caller's end */
	public static function skipped(Connection $db, ?Claim $claim, string $id, ?RecordedId $row): void
	{
		$cause = $row?->cause();
		if ($row === null || $cause === null) {
			return;
		}
		$problem = UnfinishedException::of($id, $cause);
		if ($row->unfinished === null) {
			// The version that stored this flag has promised that it fails no later call.
			rescue(static fn () => report($problem), report: false);
			return;
		}
		$check = $claim === null ? null : self::$ofClaim[spl_object_id($claim)] ?? null;
		// A synchronous follow-up job shares its sender's claim.
		if ($check === null || $check->queued !== JobRun::innermost()?->job()) {
			throw $problem;
		}
		$check->problem ??= $problem;
		if ($row->unfinished !== Unfinished::AfterCommit) {
			self::afterCommits($db, $check->throwIfFlagged(...));
		}
	}

	/** It does nothing once the job has ended, although its caller's transaction may commit later. */
	private function throwIfFlagged(): void
	{
		if ($this->problem !== null) {
			throw $this->problem;
		}
	}

	/** Laravel's afterCommit() only waits for the connection that has begun its transaction last. */
	private static function afterCommits(Connection $db, Closure $stop): void
	{
		if (app('db.transactions')->callbackApplicableTransactions()->isEmpty()) {
			$stop();
		} else {
			$db->afterCommit(static fn () => self::afterCommits($db, $stop));
		}
	}
}
