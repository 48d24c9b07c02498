<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use Illuminate\Queue\TimeoutExceededException;
use RedisLock\Common\Support\Printable;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Checkpoint\RedisConnections;
use RedisLock\Laravel\Checkpoint\SafePoint;
use RedisLock\Laravel\Checkpoint\Transactions;
use RedisLock\Laravel\Checkpoint\WorkerProcess;
use RedisLock\Laravel\Running\Guard;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\LostException;
use Throwable;

/**
 * One run of work under a lock. If the lock is lost, it stops the work without harming what the process does next.
 *
 * @internal
 */
final class GuardedRun implements Guard
{
	/** Whether a LostException for this lock was thrown into the work. */
	public bool $stopped = false;

	/** If the work lost its lock and could not have been interrupted, the reason. */
	public ?string $whyNotInterrupted = null;

	/** The first exception that a checkpoint threw into the work. */
	private ?LostException $thrown = null;

	private bool $interruptionHandled = false;

	private bool $mayBeInterrupted = false;

	private float $loginEvery = INF;

	private float $loginAt = INF;

	/** @var array<string, int> the transaction levels before the work */
	private array $levels = [];

	/** @param WorkerProcess|null $worker null if the work does not run in a worker of its own */
	public function __construct(
		private readonly GuardedMutex $lock,
		private readonly RunningLock $running,
		private readonly Work $work,
		private readonly ?WorkerProcess $worker = null,
	) {
	}

	/**
	 * @param float $grace seconds in which to reach a checkpoint after a loss; INF: never interrupt
	 * @param float $loginEvery seconds between two refreshes of a rotating password; INF: there is none
	 */
	public function run(Closure $code, float $grace, float $loginEvery): mixed
	{
		$open = DatabaseConnections::open();
		Hooks::catchUp($open);
		$this->levels = DatabaseConnections::transactionLevels($open);
		$this->loginEvery = $loginEvery;
		$this->loginAt = hrtime(true) / 1e9 + $loginEvery;
		$returned = [];
		$lost = null;
		$call = static function () use ($code, &$returned): void {
			$returned = [$code()];
		};
		try {
			$this->guard($call, $this->worker === null ? INF : $grace);
		} catch (LostException $lost) {
			// Work that had finished undisturbed must not run again.
			if ($returned === []) {
				throw $lost;
			}
		} finally {
			$thrown = $this->thrown;
			// Its stack trace leads back here, and would keep the work alive.
			$this->thrown = null;
			$interrupted = $this->lock->wasInterrupted();
			$this->stopped = $interrupted || $thrown !== null;
			$this->whyNotInterrupted = $interrupted ? null : $this->obstacleToInterruption($grace);
			$this->cleanUp($interrupted, $returned === []);
		}
		$this->failIfSwallowed($thrown ?? $lost);
		return $returned[0] ?? null;
	}

	public function checkpoint(bool $atCommit): void
	{
		if ($atCommit && $this->work->isSettled()) {
			// Let a settled job commit. No retry may come to redo its work, and the transaction may hold the queue's
			// own writes.
			return;
		}
		if (!$this->isLost()) {
			$this->refreshLogin();
		} elseif (!$this->running->reacquisition?->mayGoOn($this->mayBeInterrupted)) {
			$this->stopIfSafe();
		}
	}

	public function handleInterruption(): void
	{
		if (!$this->interruptionHandled && $this->lock->wasInterrupted()) {
			$this->interruptionHandled = true;
			$cause = new LostException('The job lost its lock and was interrupted during this transaction');
			Transactions::markRollbackOnly($this->levels, $cause);
			// Reset Redis now, because catch blocks, inner middleware and a nested job's failed() use the cache before
			// the worker exits.
			RedisConnections::reset(interrupted: true);
		}
	}

	/** SafePoint looks for this method on the call stack. */
	private function guard(Closure $job, float $grace): void
	{
		$this->running->guard = $this;
		$this->mayBeInterrupted = $grace < INF;
		$reacquisition = $this->running->reacquisition;
		try {
			// The lock may already be lost, and guard() would then not even start a job that has no rival.
			if (!$this->lock->isHeld() && $reacquisition?->mayGoOn($grace < INF) && !$this->lock->isHeld()) {
				$job();
			} else {
				$this->lock->guard($job, $grace);
			}
		} finally {
			$this->running->guard = null;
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
			$this->running->reacquisition?->end();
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

	private function cleanUp(bool $interrupted, bool $hasThrown): void
	{
		if ($interrupted && $this->worker !== null) {
			// An interruption can leave any state half changed, so a worker takes no further job after one.
			$this->worker->retire($this->work->holder()::class, $this->running->name);
		} elseif ($this->stopped) {
			RedisConnections::reset($interrupted);
			DatabaseConnections::rollBackTo($this->levels);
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
			throw $lost ?? new LostException(Printable::text("The lock \"{$this->running->name}\" was lost"));
		}
	}
}
