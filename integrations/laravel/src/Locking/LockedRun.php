<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use Illuminate\Support\Facades\Config;
use LogicException;
use RedisLock\Common\Retry\AllLocks;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Checkpoint\WorkerProcess;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Once\UnfinishedWork;
use RedisLock\Laravel\Queue\Caller;
use RedisLock\Laravel\Reload\StaleSaves;
use RedisLock\Laravel\Running\LocalLock;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\Reporter;
use RedisLock\Laravel\Writes\FencedWrites;
use RedisLock\Laravel\Writes\OldSnapshot;
use RedisLock\Laravel\Writes\SideSession;
use RedisLock\Laravel\Writes\TableAccess;
use RedisLock\Pdo\Writes\SuccessorCheck;
use RedisLock\Pdo\Writes\UnfinishedException;

/**
 * Acquires one lock or a list of them, runs work under their fence, and releases them. Jobs, run() and routes all do
 * that through this class.
 *
 * @internal
 */
final class LockedRun
{
	/** Null if the locks are not in Redis. We keep the store, because the work may switch to another tenant's. */
	public readonly ?Store $store;

	/** How many seconds to wait for each lock, from waitFor() or else from the settings. */
	public readonly float $wait;

	/**
	 * The minimum hold time for GuardedMutex::release(), in seconds. The caller sets it once the work has succeeded.
	 */
	public float $minHold = 0.0;

	/** @var list<Acquisition> the locks that are held, followed by the lock that is being acquired */
	public array $held = [];

	private readonly LockPlan $plan;

	private readonly float $grace;

	/** @var list<string> */
	private readonly array $connections;

	/** The key prefix, if the fence table keeps separate rows for it. */
	private readonly ?string $prefix;

	/** The key prefix, if it is a tenant's. */
	private readonly ?string $tenant;

	/** Null until the work begins, and for locks that are not in Redis, which have no checkpoints. */
	private ?GuardedRun $guarded = null;

	/**
	 * @param string $label names the holder in Redis
	 * @param WorkerProcess|null $worker the worker that can exit after an interruption. Without one, the work is never
	 *        interrupted
	 */
	public function __construct(
		private readonly Work $work,
		private readonly Terms $terms,
		private readonly Caller $caller,
		TimeLimit $limit,
		private readonly string $label,
		private readonly ?WorkerProcess $worker = null,
	) {
		// Read all our settings at once, because each call of the config repository is expensive.
		$settings = (array) Config::getFacadeRoot()->get('redislock', null);
		$this->wait = $terms->wait ?? (float) Settings::seconds('fenced.wait', $settings);
		$this->grace = $terms->grace ?? (float) Settings::seconds('fenced.grace', $settings);
		$this->connections = $terms->fencedConnections();
		WorkReports::check($work, $terms, $settings);
		// Reach a checkpoint first, so that outer work that has lost its lock stops here instead of waiting for this
		// lock.
		Checkpoints::reach();
		$this->plan = new LockPlan($work, $terms, $limit, $settings);
		$this->store = $this->plan->store;
		$this->prefix = Settings::isOn('fence_by_prefix', $settings) ? $this->store?->lockPrefix() : null;
		$this->tenant = $this->store?->tenant();
	}

	/**
	 * Holds all locks while the work runs. The work must put the application's code into fence().
	 *
	 * @param Closure(Acquisition, float): bool $acquire waits that many seconds for a lock. False: it is still busy
	 * @param Closure(string): mixed $refuse runs instead of the work, without any lock. It gets the busy lock's name
	 * @param int $rounds the most rounds for a list. Each round starts with the lock that was busy in the previous one
	 * @param float|null $turnWait if set, a list keeps each lock while it waits this many seconds for the next
	 */
	public function hold(
		Closure $acquire,
		Closure $work,
		Closure $refuse,
		int $rounds = PHP_INT_MAX,
		?float $turnWait = null,
	): mixed {
		$names = $this->terms->names;
		$take = fn (string $name, float $wait): bool => $acquire($this->held[] = $this->prepare($name), $wait);
		try {
			if (count($names) === 1) {
				$busy = $take($names[0], $this->wait) ? null : $names[0];
			} else {
				$all = new AllLocks($names, $take, $this->releaseAll(...), $this->longestWait());
				$busy = $turnWait === null ? $all->take($this->wait, $rounds) : $all->takeInOrder($turnWait);
			}
			if ($busy === null) {
				return $work();
			}
		} finally {
			try {
				$this->reportMissedInterruption();
			} finally {
				$this->releaseAll();
			}
		}
		return $refuse($busy);
	}

	/** For how many seconds a list may wait for all its locks together. */
	public function longestWait(): float
	{
		return $this->work->kind === 'job' ? $this->plan->longestWait() : INF;
	}

	/**
	 * Whether a route in this process holds a lock of this name. Waiting for that lock is useless, but the caller
	 * should still try it once, because the same name may mean another lock in another store.
	 */
	public function isHeldByRoute(string $name): bool
	{
		return $this->route($name) !== null;
	}

	/**
	 * Throws if a route in this process holds this lock. It throws a LogicException, because the application would
	 * answer a NotAcquiredException with 409, and hide the mistake.
	 */
	public function refuseUnderRoute(string $name): void
	{
		$route = $this->route($name);
		if ($route !== null) {
			throw new LogicException(Printable::text("The lock \"$name\" is already held by the route $route->label")
				. '. Remove either FencedRoute or the inner lock, or put the inner work on a queue other than "sync"');
		}
	}

	/** Runs the code under the fence and the checkpoints of all locks. */
	public function fence(Closure $code): mixed
	{
		if ($this->connections === []) {
			return $this->runSteps($code);
		}
		$claims = [];
		$check = null;
		foreach ($this->held as $one) {
			$claims[] = $claim = Fences::claim($one->running);
			$check = $check?->withClaim($claim)
				?? new SuccessorCheck($claim, $this->connections, SideSession::open(...));
			$one->running->reacquisition?->relyOn($check);
		}
		$steps = fn (): mixed => $this->runSteps($code);
		return FencedWrites::job($claims, $this->connections, $steps, $this->work->isSettled(...));
	}

	/**
	 * Stops the work before its first step if the fence table is missing. Call it inside fence() and after the reload
	 * of the models, because a reload that has written to the table makes the check unnecessary. Only the default
	 * connection is checked, because the other connections may not point to their tenant yet.
	 */
	public function requireTable(): void
	{
		if ($this->connections !== []) {
			$name = (string) (Config::getFacadeRoot()->get('database')['default'] ?? '');
			if (in_array($name, $this->connections, true)) {
				TableAccess::require($name, $this->terms->fencesByDefault());
			}
		}
	}

	/** Whether a LostException was thrown into the work, which may have replaced it with its own exception. */
	public function wasStopped(): bool
	{
		return $this->guarded !== null && $this->guarded->stoppedBy !== [];
	}

	/** Whether a LostException was thrown into the work because this lock was lost. */
	public function wasStoppedBy(Acquisition $lock): bool
	{
		return $this->guarded !== null && in_array($lock->running, $this->guarded->stoppedBy, true);
	}

	/** Releases the last lock first. Otherwise, a waiter with the same list would get one lock and miss the next. */
	private function releaseAll(): void
	{
		try {
			while (($lock = array_pop($this->held)) !== null) {
				$lock->release($this->minHold, $this->wasStoppedBy($lock));
			}
		} finally {
			if ($this->held !== []) {
				$this->releaseAll();
			}
		}
	}

	private function prepare(string $name): Acquisition
	{
		$lock = $this->plan->lock($name, $this->label);
		$holder = $this->work->holder();
		$byDefault = $this->terms->fencesByDefault();
		$limit = $this->terms->limit;
		$running = new RunningLock($name, $lock, $limit, $holder, $this->prefix, $this->tenant, $byDefault);
		Fences::takeBack($holder, $name);
		return new Acquisition($lock, $running, $this->store, $this->plan, $this->work);
	}

	private function runSteps(Closure $code): mixed
	{
		/** @var non-empty-list<RunningLock> $locks */
		$locks = array_column($this->held, 'running');
		$queued = null;
		try {
			try {
				if ($this->connections !== []) {
					$queued = UnfinishedWork::begin($locks);
					Confirmation::begin($locks);
					StaleSaves::begin($locks[0], $this->caller);
				}
				foreach ($this->terms->limit === null ? $locks : [] as $running) {
					OldSnapshot::begin($running);
					// Stop if OldSnapshot has found no open transaction for this lock, because it would find none for
					// the other locks either.
					if ($running->oldScope === null) {
						break;
					}
				}
				$result = $locks[0]->lock instanceof LocalLock ? $code() : $this->guard($code, $locks);
			} finally {
				$this->endSteps($locks);
			}
			foreach ($locks as $running) {
				UnfinishedWork::throwIfFlagged($running);
			}
			return $result;
		} catch (UnfinishedException $problem) {
			UnfinishedWork::fail($queued, $problem);
			return null;
		}
	}

	/** @param non-empty-list<RunningLock> $locks */
	private function guard(Closure $code, array $locks): mixed
	{
		$guarded = $this->guarded = new GuardedRun($locks, $this->work, $this->worker);
		try {
			return $guarded->run($code, $this->grace, $this->plan->loginEvery());
		} finally {
			// Note which locks are still held, because they can expire while an earlier release waits for Redis. Skip
			// the last lock, which is released first.
			foreach (array_slice($this->held, 0, -1) as $one) {
				$one->hasOutlastedWork = $one->running->lock->isHeld();
			}
		}
	}

	/**
	 * Logs that the work has lost a lock and could not be interrupted. Without a loss, nothing is logged, because it
	 * does no harm that a job sometimes runs synchronously, where no interruption is possible. Call this outside
	 * fence(), which would reject a log listener's write to the database.
	 */
	private function reportMissedInterruption(): void
	{
		$reason = $this->guarded?->whyNotInterrupted;
		if ($reason !== null && WorkReports::asksForInterruption($this->terms)) {
			Reporter::log(WorkReports::notInterrupted($this->work, $reason));
		}
	}

	/**
	 * Ends the steps that runSteps() has begun, even if ending one of them throws. Ending a step that has not begun
	 * does nothing.
	 *
	 * @param non-empty-list<RunningLock> $locks
	 */
	private function endSteps(array $locks): void
	{
		$first = $locks[0];
		try {
			while (($running = array_pop($locks)) !== null) {
				$running->confirm = null;
				OldSnapshot::end($running);
			}
		} finally {
			if ($locks === []) {
				StaleSaves::end($first);
			} else {
				$this->endSteps($locks);
			}
		}
	}

	/** Returns the route of this process that holds a lock of this name. */
	private function route(string $name): ?Work
	{
		$holder = $this->terms->limit === null ? Fences::holder($name) : null;
		return $holder instanceof Work && $holder->isRoute ? $holder : null;
	}
}
