<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use Illuminate\Support\Facades\Config;
use LogicException;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\Common\Support\Printable;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Cache\LocalFence;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Checkpoint\WorkerProcess;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Once\UnfinishedWork;
use RedisLock\Laravel\Queue\Caller;
use RedisLock\Laravel\Reload\StaleSaves;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\Reporter;
use RedisLock\Laravel\Writes\FencedWrites;
use RedisLock\Laravel\Writes\OldSnapshot;
use RedisLock\Laravel\Writes\SideSession;
use RedisLock\Laravel\Writes\TableAccess;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Pdo\Writes\SuccessorCheck;
use RedisLock\Pdo\Writes\UnfinishedException;

/**
 * Acquires a lock, runs work under its fence, and releases it. Jobs, run() and routes all do that through this class.
 * Whoever creates it must call release() in a finally block, even if acquire() has failed.
 *
 * @internal
 */
final class LockedRun
{
	/** Null if the lock is not in Redis. We keep the store, because the work may switch to another tenant's. */
	public readonly ?Store $store;

	/** How many seconds the terms or the settings allow for waiting. */
	public readonly float $wait;

	/** It is on the stack from acquire() to release(). */
	public readonly RunningLock $running;

	private readonly GuardedMutex|LocalFence $lock;

	private readonly LockPlan $plan;

	/** Null if the lock is not in Redis, because only a lock in Redis has checkpoints. */
	private readonly ?GuardedRun $guarded;

	private readonly float $grace;

	/** @var list<string> */
	private readonly array $connections;

	/**
	 * @param string $label names the holder in Redis
	 * @param WorkerProcess|null $worker null if no worker can exit after the work, which is then never interrupted
	 */
	public function __construct(
		private readonly Work $work,
		private readonly Terms $terms,
		private readonly Caller $caller,
		TimeLimit $limit,
		string $label,
		?WorkerProcess $worker = null,
	) {
		// Read the whole file at once, because each call of the repository is expensive.
		$settings = (array) Config::getFacadeRoot()->get('redislock', null);
		$this->plan = new LockPlan($work, $terms, $limit, $settings);
		$this->wait = $terms->wait ?? (float) Settings::seconds('fenced.wait', $settings);
		$this->grace = $terms->grace ?? (float) Settings::seconds('fenced.grace', $settings);
		$this->connections = $terms->fencedConnections();
		WorkReports::check($work, $terms, $settings);
		// Work that has lost its lock must not wait for the lock of the work that it starts.
		Checkpoints::reach();
		[$lock, $this->store] = $this->plan->lockAndStore(new LockStores(app()), $label);
		$this->lock = $lock;
		$this->running = new RunningLock(
			$terms->name,
			$lock,
			$terms->limit,
			$work->holder(),
			Settings::isOn('fence_by_prefix', $settings) ? $this->store?->lockPrefix() : null,
			$this->store?->tenant(),
			$terms->fencesByDefault(),
		);
		$this->guarded = $lock instanceof LocalFence ? null : new GuardedRun($lock, $this->running, $work, $worker);
		Fences::takeBack($work->holder(), $terms->name);
	}

	/** If so, try without waiting, because the name may mean another lock in another store. */
	public function isHeldByRoute(): bool
	{
		return $this->route() !== null;
	}

	/** This is no NotAcquiredException, which the application would answer with 409. */
	public function refuseUnderRoute(): void
	{
		$route = $this->route();
		if ($route !== null) {
			$name = $this->terms->name;
			throw new LogicException(Printable::text("The lock \"$name\" is already held by the route $route->label")
				. '. Remove either FencedRoute or the inner lock, or put the inner work on a queue other than "sync"');
		}
	}

	/** @return int|null the fencing token, or null if the lock is still held after the wait */
	public function acquire(float $wait): ?int
	{
		$this->running->begin();
		$lock = $this->lock;
		$fence = $this->store === null
			? $lock->acquire($wait)
			: $this->store->retry()->acquire(static fn (float $wait): ?int => $lock->acquire($wait), $wait);
		if ($fence !== null) {
			$this->running->acquiredAt = hrtime(true) / 1e9;
			$this->prepareForLoss();
		}
		return $fence;
	}

	/** Runs the code under the acquired lock. */
	public function fence(Closure $code): mixed
	{
		if ($this->connections === []) {
			return $this->runSteps($code);
		}
		$claim = Fences::claim($this->running);
		$this->running->reacquisition?->relyOn(new SuccessorCheck($claim, $this->connections, SideSession::open(...)));
		$steps = fn (): mixed => $this->runSteps($code);
		return FencedWrites::job($claim, $this->connections, $steps, $this->work->isSettled(...));
	}

	/**
	 * Stops the work before its first step if the fence table is missing. Call it inside fence(), after the reload,
	 * whose claim is proof enough. Only the default connection is checked, because the others may not lead to their
	 * tenant yet.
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

	/** Whether a LostException for this lock was thrown into the work, which may have replaced it with its own. */
	public function wasStopped(): bool
	{
		return $this->guarded !== null && $this->guarded->stopped;
	}

	/** Whether somebody else has taken the lock, even if the work has not noticed that. Ask before release(). */
	public function findsRival(): bool
	{
		return $this->running->acquiredAt !== null
			&& ($this->running->reacquisition?->findsRival() ?? !$this->lock->isHeld());
	}

	/** @param float $minHold as for GuardedMutex::release() */
	public function release(float $minHold): void
	{
		try {
			$this->running->reacquisition?->end();
			$minHold = $this->running->reacquisition?->minHold($minHold) ?? $minHold;
			if ($this->running->acquiredAt !== null) {
				$this->giveBack(hrtime(true) / 1e9 - $this->running->acquiredAt, $minHold);
			}
		} finally {
			$this->running->end();
			FollowUps::afterRelease();
		}
	}

	private function runSteps(Closure $code): mixed
	{
		$running = $this->running;
		$queued = null;
		try {
			try {
				if ($this->connections !== []) {
					$queued = UnfinishedWork::begin($running);
					$running->confirm = (new Confirmation($running))->mayGoOn(...);
					StaleSaves::begin($running, $this->caller);
				}
				if ($this->terms->limit === null) {
					OldSnapshot::begin($running);
				}
				$result = $this->guarded === null
					? $code()
					: $this->guarded->run($code, $this->grace, $this->plan->loginEvery());
			} finally {
				$this->endSteps();
			}
			UnfinishedWork::throwIfFlagged($running);
			return $result;
		} catch (UnfinishedException $problem) {
			UnfinishedWork::fail($queued, $problem);
			return null;
		}
	}

	/** Each of these does nothing if its step has not begun. */
	private function endSteps(): void
	{
		try {
			OldSnapshot::end($this->running);
		} finally {
			$this->running->confirm = null;
			StaleSaves::end($this->running);
		}
	}

	/** Returns the route of this process that holds a lock of this name. */
	private function route(): ?Work
	{
		$holder = $this->terms->limit === null ? Fences::holder($this->terms->name) : null;
		return $holder instanceof Work && $holder->isRoute ? $holder : null;
	}

	private function prepareForLoss(): void
	{
		if ($this->store === null || !$this->lock instanceof GuardedMutex) {
			return;
		}
		$name = $this->terms->name;
		$kind = $this->work->kind;
		// The claim keeps the first fencing token, also for work without fenced writes.
		Fences::claim($this->running);
		$isSemaphore = $this->terms->limit !== null;
		[$client, $key] = $isSemaphore
			? $this->store->locate("$name:semaphore", false)
			: [$this->store->client(), $name];
		$report = static fn () => Reporter::warn(Printable::text(
			"The lock \"$name\" was lost, and Redis has no record of another holder. The $kind has acquired it again",
		));
		$renewFor = $this->plan->renewal();
		$reacquisition = new Reacquisition($this->lock, $client, $key, $renewFor, $report, $isSemaphore);
		$this->running->reacquisition = $reacquisition;
		if ($isSemaphore) {
			$reacquisition->relyOnOtherLock(static fn (): bool => Scope::claimsOf(Scope::on(null)) !== []);
		}
	}

	private function giveBack(float $worked, float $minHold): void
	{
		// Report only now, because a job may run synchronously as well as in a worker without any harm.
		if ($this->guarded?->whyNotInterrupted !== null && WorkReports::asksForInterruption($this->terms)) {
			Reporter::log(WorkReports::notInterrupted($this->work, $this->guarded->whyNotInterrupted));
		}
		Fences::giveBack(
			$this->lock,
			$this->terms->name,
			$this->plan->lease,
			$worked,
			$this->wasStopped(),
			$minHold,
			$this->store?->retry(afterWork: true),
			$this->work->kind,
		);
	}
}
