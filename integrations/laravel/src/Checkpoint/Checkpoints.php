<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Checkpoint;

use Illuminate\Database\Connection;
use Illuminate\Queue\Events\JobQueued;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\LostException;

/**
 * Passes each checkpoint to the guards of the running locks. A lock ignores checkpoints in other fibers.
 *
 * @internal
 */
final class Checkpoints
{
	/** @throws LostException if the running job, or one that runs it synchronously, has lost a lock */
	public static function reach(bool $atCommit = false): void
	{
		$stack = RunningLock::all();
		if ($stack === []) {
			return;
		}
		self::handleInterruptions();
		foreach ($stack as $running) {
			$running->guard?->checkpoint($atCommit);
		}
	}

	/** Keeps the running jobs from acquiring their locks again, because the worker is about to kill itself. */
	public static function beforeKill(): void
	{
		foreach (RunningLock::all() as $running) {
			$running->reacquisition?->end();
		}
	}

	/**
	 * Lets the open transactions finish after a dispatch that a rollback would only half undo. That is the case for a
	 * unique job in a database queue, whose lock is elsewhere, and for a batched job in another queue, whose batch is
	 * in the database.
	 */
	public static function afterDispatch(JobQueued $event): void
	{
		if (!self::isAnyGuarded()) {
			return;
		}
		$isInDatabase = config("queue.connections.$event->connectionName.driver") === 'database';
		if ($isInDatabase ? SafePoint::excludesDuplicates($event->job) : !empty($event->job->batchId)) {
			Transactions::letFinish(DatabaseConnections::open());
		}
	}

	/**
	 * Suspends checkpoints until this commit is done. A checkpoint inside one listener would roll back a transaction
	 * that earlier listeners have already relied on.
	 */
	public static function beforeCommitListeners(Connection $connection): void
	{
		if (self::isAnyGuarded()) {
			Transactions::letFinish([$connection]);
		}
	}

	/** Cleans up after an interruption. No hook runs at the moment of an interruption, so the next hook calls this. */
	public static function handleInterruptions(): void
	{
		foreach (RunningLock::all() as $running) {
			$running->guard?->handleInterruption();
		}
	}

	private static function isAnyGuarded(): bool
	{
		return array_filter(array_column(RunningLock::all(), 'guard')) !== [];
	}
}
