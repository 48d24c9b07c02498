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
 * One run of work under its locks. If a lock is lost, it stops the work without harming what the process does next.
 *
 * @internal
 */
final class GuardedRun implements Guard
{
	/** @var list<RunningLock> the locks for which a LostException was thrown into the work */
	public array $stoppedBy = [];

	/** Why the work could not be interrupted after it lost a lock. Null if nothing prevented an interruption. */
	public ?string $whyNotInterrupted = null;

	/** The first exception that a checkpoint threw into the work. */
	private ?LostException $thrown = null;

	private bool $interruptionHandled = false;

	private bool $mayBeInterrupted = false;

	private float $loginEvery = INF;

	private float $loginAt = INF;

	/** @var array<string, int> the transaction levels before the work */
	private array $levels = [];

	/** @var non-empty-list<GuardedMutex> the lock objects of $locks, in the same order */
	private readonly array $mutexes;

	/**
	 * @param non-empty-list<RunningLock> $locks none of them is a LocalLock
	 * @param WorkerProcess|null $worker null if the work does not run in a worker of its own
	 */
	public function __construct(
		private readonly array $locks,
		private readonly Work $work,
		private readonly ?WorkerProcess $worker = null,
	) {
		$mutexes = [];
		foreach ($locks as $running) {
			assert($running->lock instanceof GuardedMutex);
			$mutexes[] = $running->lock;
		}
		$this->mutexes = $mutexes;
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
			// Rethrow only if the work has not returned, because work that finished undisturbed must not run again.
			if ($returned === []) {
				throw $lost;
			}
		} finally {
			$thrown = $this->thrown;
			// Drop the exception, because its stack trace refers to this object, and that cycle would keep the work in
			// memory.
			$this->thrown = null;
			$interrupted = $this->findInterrupted();
			if ($interrupted !== null) {
				$this->noteStop($interrupted);
			}
			$this->whyNotInterrupted = $interrupted === null ? $this->obstacleToInterruption($grace) : null;
			$this->cleanUp($interrupted, $returned === []);
		}
		$this->failIfSwallowed($thrown ?? $lost);
		return $returned[0] ?? null;
	}

	public function checkpoint(bool $atCommit): void
	{
		if ($atCommit && $this->work->isSettled()) {
			// Let the job commit if it has already been deleted or released. There may be no retry to redo its work,
			// and the transaction may contain the queue's own writes.
			return;
		}
		$holdsAll = true;
		foreach ($this->mutexes as $place => $lock) {
			if (self::isLost($lock)) {
				$holdsAll = false;
				if (!$this->locks[$place]->reacquisition?->mayGoOn($this->mayBeInterrupted)) {
					$this->stopIfSafe($lock, $this->locks[$place]);
				}
			}
		}
		if ($holdsAll) {
			$this->refreshLogin();
		}
	}

	public function handleInterruption(): void
	{
		if ($this->mayBeInterrupted && !$this->interruptionHandled && $this->findInterrupted() !== null) {
			$this->interruptionHandled = true;
			$cause = new LostException('The job lost its lock and was interrupted during this transaction');
			Transactions::markRollbackOnly($this->levels, $cause);
			// Reset Redis now, because catch blocks, inner middleware and a nested job's failed() use the cache before
			// the worker exits.
			RedisConnections::reset(interrupted: true);
		}
	}

	/**
	 * Runs the job with checkpoints enabled. Keep the name of this method, because SafePoint looks for it on the call
	 * stack.
	 */
	private function guard(Closure $job, float $grace): void
	{
		$first = $this->locks[0];
		$first->guard = $this;
		$this->mayBeInterrupted = $grace < INF;
		try {
			$this->enter(0, $job, $grace);
		} finally {
			$first->guard = null;
			Transactions::afterJob();
		}
	}

	/** Runs the job inside nested guard() calls: one for the lock at index $place, and one for each later lock. */
	private function enter(int $place, Closure $job, float $grace): void
	{
		$lock = $this->mutexes[$place];
		$next = isset($this->mutexes[$place + 1]) ? fn () => $this->enter($place + 1, $job, $grace) : $job;
		// Skip guard() if the lock is already lost but the job may continue, because guard() would refuse to start the
		// job even though it has no rival.
		$running = $this->locks[$place];
		$mayGoOn = !$lock->isHeld() && $running->reacquisition?->mayGoOn($grace < INF);
		// Ask the lock again, because mayGoOn() may have acquired it.
		if ($mayGoOn && !$running->lock->isHeld()) {
			$next();
		} else {
			$lock->guard($next, $grace);
		}
	}

	/**
	 * Whether the lock is lost. This avoids checkpoint(), because the polyfill's checkpoint() stays silent for a second
	 * after it has thrown, even if we discard the exception.
	 */
	private static function isLost(GuardedMutex $lock): bool
	{
		try {
			$lock->assertHeld();
			return false;
		} catch (LostException) {
			return true;
		}
	}

	private function findInterrupted(): ?RunningLock
	{
		foreach ($this->mutexes as $place => $lock) {
			if ($lock->wasInterrupted()) {
				return $this->locks[$place];
			}
		}
		return null;
	}

	private function holdsAll(): bool
	{
		return array_filter($this->mutexes, static fn (GuardedMutex $lock): bool => !$lock->isHeld()) === [];
	}

	private function noteStop(RunningLock $running): void
	{
		if (!in_array($running, $this->stoppedBy, true)) {
			$this->stoppedBy[] = $running;
		}
	}

	/**
	 * Throws if the job can be stopped here. The stack is only inspected after a loss, which keeps checkpoints cheap.
	 */
	private function stopIfSafe(GuardedMutex $lock, RunningLock $running): void
	{
		$point = Transactions::mustFinish() ? null : SafePoint::find($this);
		if ($point === null) {
			return;
		}
		try {
			$lock->checkpoint(inDestructor: true);
		} catch (LostException $lost) {
			$this->thrown ??= $lost;
			$this->noteStop($running);
			$running->reacquisition?->end();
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
			foreach ($this->mutexes as $lock) {
				$lock->renew();
			}
		} catch (Throwable $problem) {
			if ($problem instanceof LostException || $problem instanceof TimeoutExceededException) {
				throw $problem;
			}
			// Only report the failure, because the previous password may still be valid.
			report($problem);
		}
	}

	private function obstacleToInterruption(float $grace): ?string
	{
		if ($grace === INF || $this->holdsAll()) {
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

	private function cleanUp(?RunningLock $interrupted, bool $hasThrown): void
	{
		if ($interrupted !== null && $this->worker !== null) {
			// Make the worker exit after this job, because an interruption can leave any state half changed.
			$this->worker->retire($this->work->holder()::class, $interrupted->name);
		} elseif ($this->stoppedBy !== []) {
			RedisConnections::reset($interrupted !== null);
			DatabaseConnections::rollBackTo($this->levels);
		}
		// Mark the database sessions as stale if the work was stopped. Do so too if the work threw after a loss,
		// because the loss may have caused that exception.
		if ($this->stoppedBy !== [] || ($hasThrown && !$this->holdsAll())) {
			DatabaseConnections::markStale();
		}
	}

	/**
	 * Throws if the work has caught our LostException and returned. Such work has skipped steps, and must not count as
	 * a success.
	 */
	private function failIfSwallowed(?LostException $lost): void
	{
		if ($this->stoppedBy !== [] && !$this->work->isSettled()) {
			$message = "The lock \"{$this->stoppedBy[0]->name}\" was lost while the {$this->work->kind} ran";
			throw $lost ?? new LostException(Printable::text($message));
		}
	}
}
