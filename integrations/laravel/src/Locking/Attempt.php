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
		private readonly GuardedMutex|LocalFence $lock,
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
		$isSettled = static fn (): bool => self::isSettled($job);
		$checkpoints = new Checkpoints($this->lock, $loginEvery, $levels, $isSettled);
		$returned = [];
		$lost = null;
		$work = static function () use ($next, $job, &$returned): void {
			$returned = [$next($job)];
		};
		try {
			$checkpoints->guard($work, $this->worker === null ? INF : $grace);
		} catch (LostException $lost) {
			// A job that had finished undisturbed must not run again.
			if ($returned === []) {
				throw $lost;
			}
		} finally {
			$interrupted = $this->lock->wasInterrupted();
			$this->stopped = $interrupted || $checkpoints->thrown !== null;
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
