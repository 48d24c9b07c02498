<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Loss;

use Closure;
use Illuminate\Queue\Jobs\Job;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\LocalFence;
use RedisLock\LostException;
use RedisLock\Mutex;

/**
 * One run of a job under a lock. If the lock is lost, it stops the job without harming what the process does next.
 *
 * @internal
 */
final class Attempt
{
	/** Whether a LostException for this lock was thrown into the job. */
	public bool $stopped = false;

	public function __construct(private readonly Mutex|LocalFence $lock, private readonly string $name)
	{
	}

	/**
	 * @param Closure(object): mixed $next
	 * @param float $grace seconds in which to reach a checkpoint after a loss; INF: never interrupt
	 * @param float $loginEvery as for Checkpoints
	 */
	public function run(object $job, Closure $next, float $grace, float $loginEvery): mixed
	{
		if ($this->lock instanceof LocalFence) {
			return $next($job);
		}
		Hooks::beforeJob();
		$worker = WorkerProcess::current();
		$levels = DatabaseConnections::transactionLevels();
		// Version 1.0.0 of the extension has no checkpoints, and its guard() interrupts at once.
		$checkpoints = $this->lock instanceof GuardedMutex
			? new Checkpoints($this->lock, $loginEvery, $levels, static fn (): bool => self::isSettled($job))
			: null;
		$returned = [];
		$work = static function () use ($next, $job, &$returned): void {
			$returned = [$next($job)];
		};
		$lost = null;
		try {
			if ($checkpoints !== null) {
				$checkpoints->guard($work, $worker ? $grace : INF);
			} else {
				if ($grace < INF) {
					$this->lock->guard($work);
				} else {
					$work();
				}
			}
		} catch (LostException $lost) {
			// Thrown below, unless the job had finished undisturbed: then it must not run again.
		} finally {
			$interrupted = $this->lock instanceof GuardedMutex
				? $this->lock->wasInterrupted()
				: $grace < INF && $returned === [] && ($lost !== null || !$this->lock->isHeld());
			$this->stopped = $interrupted || $checkpoints?->thrown !== null;
			if ($interrupted && $worker !== null) {
				$worker->retire($job::class, $this->name);
			} elseif ($this->stopped) {
				RedisConnections::reset($interrupted);
				DatabaseConnections::rollBackTo($levels);
			}
			if ($this->stopped || ($returned === [] && !$this->lock->isHeld())) {
				DatabaseConnections::markStale();
			}
		}
		if ($lost !== null && $returned === []) {
			throw $lost;
		}
		// A job that swallowed the exception has skipped work, and must not count as a success.
		if ($this->stopped && !self::isSettled($job)) {
			throw $checkpoints->thrown ?? $lost ?? new LostException("The lock \"$this->name\" was lost");
		}
		return $returned[0] ?? null;
	}

	/** Whether the job has called release(), delete() or fail(). */
	public static function isSettled(object $job): bool
	{
		$queued = $job->job ?? null;
		return $queued instanceof Job && $queued->isDeletedOrReleased();
	}
}
