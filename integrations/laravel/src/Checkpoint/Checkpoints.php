<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Checkpoint;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Queue\Events\JobQueued;
use Illuminate\Queue\TimeoutExceededException;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\LostException;
use Throwable;

/**
 * Stops one running job at a checkpoint once its lock is lost, unless it may go on.
 *
 * @internal
 */
final class Checkpoints
{
	/** @var array<int, self> outermost first. A lock ignores checkpoints in other fibers. */
	private static array $active = [];

	/** The first exception that a checkpoint threw into the job. */
	public ?LostException $thrown = null;

	private bool $interruptionHandled = false;

	private bool $mayBeInterrupted = false;

	private float $loginAt;

	/**
	 * @param float $loginEvery seconds between two refreshes of a rotating password; INF: there is none
	 * @param array<string, int> $levels the transaction levels before the job
	 * @param Closure(): bool $isSettled whether the job has called release(), delete() or fail()
	 */
	public function __construct(
		private readonly GuardedMutex $lock,
		private readonly float $loginEvery,
		private readonly array $levels,
		private readonly Closure $isSettled,
		private readonly ?Reacquisition $reacquisition,
	) {
		$this->loginAt = hrtime(true) / 1e9 + $loginEvery;
	}

	/** @throws LostException if the running job, or one that runs it synchronously, has lost a lock */
	public static function reach(bool $atCommit = false): void
	{
		if (self::$active === []) {
			return;
		}
		self::handleInterruptions();
		foreach (self::$active as $job) {
			if ($atCommit && ($job->isSettled)()) {
				// Let a settled job commit. No retry may come to redo its work, and the transaction may hold the
				// queue's own writes.
				continue;
			}
			if (!$job->isLost()) {
				$job->refreshLogin();
			} elseif (!$job->reacquisition?->mayGoOn($job->mayBeInterrupted)) {
				$job->stopIfSafe();
			}
		}
	}

	/** Keeps the running jobs from acquiring their locks again, because the worker is about to kill itself. */
	public static function beforeKill(): void
	{
		foreach (self::$active as $job) {
			$job->reacquisition?->end();
		}
	}

	/**
	 * Lets the open transactions finish after a dispatch that a rollback would only half undo. That is the case for a
	 * unique job in a database queue, whose lock is elsewhere, and for a batched job in another queue, whose batch is
	 * in the database.
	 */
	public static function afterDispatch(JobQueued $event): void
	{
		if (self::$active === []) {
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
		if (self::$active !== []) {
			Transactions::letFinish([$connection]);
		}
	}

	/** Cleans up after an interruption. No hook runs at the moment of an interruption, so the next hook calls this. */
	public static function handleInterruptions(): void
	{
		foreach (self::$active as $job) {
			if (!$job->interruptionHandled && $job->lock->wasInterrupted()) {
				$job->interruptionHandled = true;
				$cause = new LostException('The job lost its lock and was interrupted during this transaction');
				Transactions::markRollbackOnly($job->levels, $cause);
				// Reset Redis now, because catch blocks, inner middleware and a nested job's failed() use the cache
				// before the worker exits.
				RedisConnections::reset(interrupted: true);
			}
		}
	}

	/** @param float $grace as in GuardedMutex::guard() */
	public function guard(Closure $job, float $grace): void
	{
		self::$active[spl_object_id($this)] = $this;
		$this->mayBeInterrupted = $grace < INF;
		try {
			// The lock may already be lost, and guard() would then not even start a job that has no rival.
			if (!$this->lock->isHeld() && $this->reacquisition?->mayGoOn($grace < INF) && !$this->lock->isHeld()) {
				$job();
			} else {
				$this->lock->guard($job, $grace);
			}
		} finally {
			unset(self::$active[spl_object_id($this)]);
			Transactions::afterJob();
		}
	}

	/**
	 * Whether the lock is lost. It does not use checkpoint(), because the polyfill's stays silent for a second after it
	 * has thrown, even if we discard the exception.
	 */
	private function isLost(): bool
	{
		try {
			$this->lock->assertHeld();
			return false;
		} catch (LostException) {
			return true;
		}
	}

	/**
	 * Throws if the job can be stopped here. The stack is only inspected after a loss, which keeps checkpoints cheap.
	 */
	private function stopIfSafe(): void
	{
		$point = Transactions::mustFinish() ? null : SafePoint::find($this);
		if ($point === null) {
			return;
		}
		try {
			$this->lock->checkpoint(inDestructor: true);
		} catch (LostException $lost) {
			$this->thrown ??= $lost;
			$this->reacquisition?->end();
			$point->discardPipelines();
			Transactions::markRollbackOnly($this->levels, $lost);
			throw $lost;
		}
	}

	/**
	 * Renews the lock from time to time, to give the renewal thread a current password. That thread cannot run the
	 * login callback itself.
	 */
	private function refreshLogin(): void
	{
		if (hrtime(true) / 1e9 < $this->loginAt) {
			return;
		}
		$this->loginAt = hrtime(true) / 1e9 + $this->loginEvery;
		try {
			$this->lock->renew();
		} catch (Throwable $problem) {
			if ($problem instanceof LostException || $problem instanceof TimeoutExceededException) {
				throw $problem;
			}
			// The previous password may still be valid.
			report($problem);
		}
	}
}
