<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Loss;

use Closure;
use Illuminate\Broadcasting\PendingBroadcast;
use Illuminate\Cache\Lock;
use Illuminate\Database\DatabaseTransactionsManager;
use Illuminate\Foundation\Bus\PendingDispatch;
use Illuminate\Queue\Jobs\Job;
use Illuminate\Queue\Queue;
use Illuminate\Queue\TimeoutExceededException;
use RedisLock\GuardedMutex;
use RedisLock\LostException;
use Throwable;

/**
 * Stops one running job at a checkpoint once its lock is lost.
 *
 * @internal
 */
final class Checkpoints
{
	/**
	 * Methods that must finish once begun. Stopping in them would drop the afterCommit work of committed data, leave
	 * a lock behind, or leave a job half queued or half failed.
	 */
	private const MUST_FINISH = [
		DatabaseTransactionsManager::class => ['commit', 'rollback'],
		Job::class => ['delete', 'release', 'fail'],
		Lock::class => ['acquire', 'release', 'forceRelease'],
		Queue::class => ['enqueueUsing'],
		'Illuminate\Bus\DebounceLock' => ['acquire', 'release'],
	];

	/** The destructors of these classes do ordinary work, not cleanup. */
	private const DISPATCHERS = [PendingDispatch::class, PendingBroadcast::class];

	/** @var array<int, self> outermost first. A lock ignores checkpoints in other fibers. */
	private static array $active = [];

	/** The first exception that a checkpoint threw into the job. */
	public ?LostException $thrown = null;

	private bool $interruptionHandled = false;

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
	) {
		$this->loginAt = hrtime(true) / 1e9 + $loginEvery;
	}

	/** @throws LostException if the running job, or one that runs it synchronously, has lost a lock */
	public static function reach(bool $atCommit = false): void
	{
		self::handleInterruptions();
		foreach (self::$active as $job) {
			if ($atCommit && ($job->isSettled)()) {
				// No retry may come to redo the work, and the transaction may hold the queue's own writes.
				continue;
			}
			try {
				$job->lock->checkpoint(inDestructor: true);
				$job->refreshLogin();
			} catch (LostException $lost) {
				if (self::mayStop($lost)) {
					$job->thrown ??= $lost;
					Transactions::markRollbackOnly($job->levels, $lost);
					throw $lost;
				}
			}
		}
	}

	/** An interruption passes no hook, so the first hook after it catches up. */
	public static function handleInterruptions(): void
	{
		foreach (self::$active as $job) {
			if (!$job->interruptionHandled && $job->lock->wasInterrupted()) {
				$job->interruptionHandled = true;
				$cause = new LostException('The job lost its lock and was interrupted during this transaction');
				Transactions::markRollbackOnly($job->levels, $cause);
				// Catch blocks, inner middleware and a nested job's failed() use the cache before the worker retires.
				RedisConnections::reset(interrupted: true);
			}
		}
	}

	/** @param float $grace as in GuardedMutex::guard() */
	public function guard(Closure $job, float $grace): void
	{
		self::$active[spl_object_id($this)] = $this;
		try {
			$this->lock->guard($job, $grace);
		} finally {
			unset(self::$active[spl_object_id($this)]);
			Transactions::afterJob();
		}
	}

	/** The renewal thread cannot call PHP. It gets a current password only when the job renews. */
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

	/** Looks at the stack only after a loss, which keeps checkpoints cheap. */
	private static function mayStop(LostException $lost): bool
	{
		foreach ($lost->getTrace() as $frame) {
			[$class, $method] = [$frame['class'] ?? '', $frame['function']];
			if ($class === self::class && $method === 'guard') {
				break;
			}
			if ($method === '__destruct' && !in_array($class, self::DISPATCHERS, true)) {
				return false;
			}
			foreach (self::MUST_FINISH as $type => $methods) {
				if (in_array($method, $methods, true) && is_a($class, $type, true)) {
					return false;
				}
			}
		}
		return true;
	}
}
