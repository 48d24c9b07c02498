<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\Common\Support\Printable;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Cache\LocalFence;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Checkpoint\Hooks;
use RedisLock\Laravel\Checkpoint\RedisConnections;
use RedisLock\Laravel\Checkpoint\WorkerProcess;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\LostException;

/**
 * One run of work under a lock. If the lock is lost, it stops the work without harming what the process does next.
 *
 * @internal
 */
final class GuardedRun
{
	/** Whether a LostException for this lock was thrown into the work. */
	public bool $stopped = false;

	/** If the work lost its lock and could not have been interrupted, the reason. */
	public ?string $whyNotInterrupted = null;

	/** @param WorkerProcess|null $worker null if the work does not run in a worker of its own */
	public function __construct(
		private readonly GuardedMutex|LocalFence $lock,
		private readonly string $name,
		private readonly Work $work,
		private readonly ?WorkerProcess $worker = null,
	) {
	}

	/**
	 * @param float $grace seconds in which to reach a checkpoint after a loss; INF: never interrupt
	 * @param float $loginEvery as for Checkpoints
	 * @param Reacquisition|null $reacquisition null: any loss stops the work
	 */
	public function run(Closure $code, float $grace, float $loginEvery, ?Reacquisition $reacquisition = null): mixed
	{
		if ($this->lock instanceof LocalFence) {
			return $code();
		}
		Hooks::beforeJob();
		$levels = DatabaseConnections::transactionLevels();
		$checkpoints = new Checkpoints($this->lock, $loginEvery, $levels, $this->work->isSettled(...), $reacquisition);
		$returned = [];
		$lost = null;
		$call = static function () use ($code, &$returned): void {
			$returned = [$code()];
		};
		try {
			$checkpoints->guard($call, $this->worker === null ? INF : $grace);
		} catch (LostException $lost) {
			// Work that had finished undisturbed must not run again.
			if ($returned === []) {
				throw $lost;
			}
		} finally {
			$interrupted = $this->lock->wasInterrupted();
			$this->stopped = $interrupted || $checkpoints->thrown !== null;
			$this->whyNotInterrupted = $interrupted ? null : $this->obstacleToInterruption($grace);
			$this->cleanUp($interrupted, $returned === [], $levels);
		}
		$this->failIfSwallowed($checkpoints->thrown ?? $lost);
		return $returned[0] ?? null;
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

	/** @param array<string, int> $levels the transaction levels before the work */
	private function cleanUp(bool $interrupted, bool $hasThrown, array $levels): void
	{
		if ($interrupted && $this->worker !== null) {
			// An interruption can leave any state half changed, so a worker takes no further job after one.
			$this->worker->retire($this->work->holder()::class, $this->name);
		} elseif ($this->stopped) {
			RedisConnections::reset($interrupted);
			DatabaseConnections::rollBackTo($levels);
		}
		// A loss may also have caused the work's own exception.
		if ($this->stopped || ($hasThrown && !$this->lock->isHeld())) {
			DatabaseConnections::markStale();
		}
	}

	/** Work that swallowed the exception has skipped steps, and must not count as a success. */
	private function failIfSwallowed(?LostException $lost): void
	{
		if ($this->stopped && !$this->work->isSettled()) {
			throw $lost ?? new LostException(Printable::text("The lock \"$this->name\" was lost"));
		}
	}
}
