<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use RedisLock\Common\Support\Printable;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Cache\LocalFence;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Checkpoint\Hooks;
use RedisLock\Laravel\Checkpoint\RedisConnections;
use RedisLock\Laravel\Checkpoint\WorkerProcess;
use RedisLock\Laravel\Queue\MockedJob;
use RedisLock\Laravel\Support\DatabaseConnections;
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

	/** If the job lost its lock and could not have been interrupted, the reason. */
	public ?string $whyNotInterrupted = null;

	/** @param WorkerProcess|null $worker null if the job does not run in a worker of its own */
	public function __construct(
		private readonly Mutex|LocalFence $lock,
		private readonly string $name,
		private readonly ?WorkerProcess $worker = null,
	) {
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
		$levels = DatabaseConnections::transactionLevels();
		$checkpoints = $this->lock instanceof GuardedMutex
			? new Checkpoints($this->lock, $loginEvery, $levels, static fn (): bool => self::isSettled($job))
			: null;
		$returned = [];
		$lost = null;
		$work = static function () use ($next, $job, &$returned): void {
			$returned = [$next($job)];
		};
		try {
			$this->guard($this->lock, $checkpoints, $work, $grace);
		} catch (LostException $lost) {
			// A job that had finished undisturbed must not run again.
			if ($returned === []) {
				throw $lost;
			}
		} finally {
			$interrupted = self::wasInterrupted($this->lock, $grace, $returned === [], $lost);
			$this->stopped = $interrupted || $checkpoints?->thrown !== null;
			$this->whyNotInterrupted = $interrupted ? null : $this->obstacleToInterruption($grace);
			$this->cleanUp($job, $interrupted, $returned === [], $levels);
		}
		$this->failIfSwallowed($job, $checkpoints->thrown ?? $lost);
		return $returned[0] ?? null;
	}

	/** Whether the job has called release(), delete() or fail(). */
	public static function isSettled(object $job): bool
	{
		return (bool) MockedJob::filter($job->job ?? null)?->isDeletedOrReleased();
	}

	/** @param Checkpoints|null $checkpoints null: version 1.0.0 of the extension, whose guard() interrupts at once */
	private function guard(Mutex $lock, ?Checkpoints $checkpoints, Closure $work, float $grace): void
	{
		if ($checkpoints !== null) {
			$checkpoints->guard($work, $this->worker === null ? INF : $grace);
		} elseif ($grace < INF) {
			$lock->guard($work);
		} else {
			$work();
		}
	}

	private static function wasInterrupted(Mutex $lock, float $grace, bool $hasThrown, ?LostException $lost): bool
	{
		if ($lock instanceof GuardedMutex) {
			return $lock->wasInterrupted();
		}
		// Version 1.0.0 of the extension does not say whether it has interrupted.
		return $hasThrown && $grace < INF && ($lost !== null || !$lock->isHeld());
	}

	private function obstacleToInterruption(float $grace): ?string
	{
		if ($grace === INF || $this->lock->isHeld()) {
			return null;
		}
		$setting = ini_get('redislock.interrupt');
		return match (true) {
			!extension_loaded('redislock') => 'the polyfill cannot interrupt a job',
			$this->worker === null => 'it runs synchronously, or in a worker that other code has called',
			$setting !== false && !filter_var($setting, FILTER_VALIDATE_BOOL) => 'redislock.interrupt is off',
			default => null,
		};
	}

	/** @param array<string, int> $levels the transaction levels before the job */
	private function cleanUp(object $job, bool $interrupted, bool $hasThrown, array $levels): void
	{
		if ($interrupted && $this->worker !== null) {
			// An interruption can leave any state half changed, so a worker takes no further job after one.
			$this->worker->retire($job::class, $this->name);
		} elseif ($this->stopped) {
			RedisConnections::reset($interrupted);
			DatabaseConnections::rollBackTo($levels);
		}
		// A loss may also have caused the job's own exception.
		if ($this->stopped || ($hasThrown && !$this->lock->isHeld())) {
			DatabaseConnections::markStale();
		}
	}

	/** A job that swallowed the exception has skipped work, and must not count as a success. */
	private function failIfSwallowed(object $job, ?LostException $lost): void
	{
		if ($this->stopped && !self::isSettled($job)) {
			throw $lost ?? new LostException(Printable::text("The lock \"$this->name\" was lost"));
		}
	}
}
