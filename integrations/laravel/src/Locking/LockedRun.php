<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Closure;
use Illuminate\Support\Facades\Config;
use LogicException;
use RedisLock\Common\Retry\AllLocks;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Cache\LocalFence;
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
use RedisLock\Pdo\Writes\SuccessorCheck;
use RedisLock\Pdo\Writes\UnfinishedException;
use Throwable;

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

	/** How many seconds the terms or the settings allow for waiting for each lock. */
	public readonly float $wait;

	/** As for GuardedMutex::release(). The caller sets it once the work has succeeded. */
	public float $minHold = 0.0;

	/** @var list<Acquisition> the locks that it holds now, in the order of their acquisition */
	public array $held = [];

	private readonly LockPlan $plan;

	private readonly float $grace;

	/** @var list<string> */
	private readonly array $connections;

	/** As for a Claim, like $tenant. */
	private readonly ?string $prefix;

	private readonly ?string $tenant;

	/**
	 * @param string $label names the holder in Redis
	 * @param WorkerProcess|null $worker null if no worker can exit after the work, which is then never interrupted
	 */
	public function __construct(
		private readonly Work $work,
		private readonly Terms $terms,
		private readonly Caller $caller,
		private readonly TimeLimit $limit,
		private readonly string $label,
		private readonly ?WorkerProcess $worker = null,
	) {
		// Read the whole file at once, because each call of the repository is expensive.
		$settings = (array) Config::getFacadeRoot()->get('redislock', null);
		$this->wait = $terms->wait ?? (float) Settings::seconds('fenced.wait', $settings);
		$this->grace = $terms->grace ?? (float) Settings::seconds('fenced.grace', $settings);
		$this->connections = $terms->fencedConnections();
		WorkReports::check($work, $terms, $settings);
		// Work that has lost its lock must not wait for the lock of the work that it starts.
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
	 * @param int $rounds how often a list begins, each time with the lock that was busy before
	 * @param bool $inOrder a list keeps each lock while it waits for the next
	 */
	public function hold(
		Closure $acquire,
		Closure $work,
		Closure $refuse,
		int $rounds = PHP_INT_MAX,
		bool $inOrder = false,
	): mixed {
		$names = $this->terms->names;
		if (count($names) === 1) {
			// One lock does without the exception, whose stack trace would slow down every job that is turned away.
			$result = $this->holdOne($acquire, $names[0], $this->wait, $work);
			return $result === null ? $refuse($names[0]) : $result[0];
		}
		$holdOne = fn (string $name, float $wait, Closure $next): mixed =>
			($this->holdOne($acquire, $name, $wait, $next) ?? throw new LockBusy($name))[0];
		$mayRepeat = static function (Throwable $problem) use (&$rounds): bool {
			return $problem instanceof LockBusy && --$rounds > 0;
		};
		$locks = new AllLocks($names, $holdOne, $mayRepeat, $this->work->kind === 'job' ? $this->limit->longestWait() : INF);
		try {
			return $inOrder ? $locks->runInOrder($this->wait, $work) : $locks->run($this->wait, $work);
		} catch (LockBusy $busy) {
			return $refuse($busy->lock);
		}
	}

	/** If so, try without waiting, because the name may mean another lock in another store. */
	public function isHeldByRoute(string $name): bool
	{
		return $this->route($name) !== null;
	}

	/** This is no NotAcquiredException, which the application would answer with 409. */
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
			$check = $check?->withClaim($claim) ?? new SuccessorCheck($claim, $this->connections, SideSession::open(...));
			$one->running->reacquisition?->relyOn($check);
		}
		$steps = fn (): mixed => $this->runSteps($code);
		return FencedWrites::job($claims, $this->connections, $steps, $this->work->isSettled(...));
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

	/** Whether a LostException for any of its locks was thrown into the work. */
	public function wasStopped(): bool
	{
		foreach ($this->held as $one) {
			if ($one->wasStopped()) {
				return true;
			}
		}
		return false;
	}

	/**
	 * @param Closure(Acquisition, float): bool $acquire as for hold()
	 * @return array{mixed}|null the result of $next, or null if the lock is busy
	 */
	private function holdOne(Closure $acquire, string $name, float $wait, Closure $next): ?array
	{
		$one = $this->prepare($name);
		$place = count($this->held);
		try {
			if (!$acquire($one, $wait)) {
				return null;
			}
			$this->held[] = $one;
			return [$next()];
		} finally {
			if (count($this->held) > $place) {
				array_pop($this->held);
			}
			try {
				// Report only now, because a job may run synchronously as well as in a worker without any harm.
				if ($one->guarded?->whyNotInterrupted !== null && WorkReports::asksForInterruption($this->terms)) {
					Reporter::log(WorkReports::notInterrupted($this->work, $one->guarded->whyNotInterrupted));
				}
			} finally {
				$one->release($this->minHold);
			}
		}
	}

	private function prepare(string $name): Acquisition
	{
		$lock = $this->plan->lock($name, $this->label);
		$holder = $this->work->holder();
		$byDefault = $this->terms->fencesByDefault();
		$running = new RunningLock($name, $lock, $this->terms->limit, $holder, $this->prefix, $this->tenant, $byDefault);
		$guarded = $lock instanceof LocalFence ? null : new GuardedRun($lock, $running, $this->work, $this->worker);
		Fences::takeBack($holder, $name);
		return new Acquisition($lock, $running, $this->store, $guarded, $this->plan, $this->work);
	}

	private function runSteps(Closure $code): mixed
	{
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
					// All locks meet the same transactions, and usually there is none.
					if ($running->oldScope === null) {
						break;
					}
				}
				$result = $this->guard($code, 0, $this->plan->loginEvery());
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

	/** Runs the code under the guards of the lock at this place and of all later ones. */
	private function guard(Closure $code, int $place, float $loginEvery): mixed
	{
		$one = $this->held[$place];
		if ($one->guarded === null) {
			return $code();
		}
		if (!isset($this->held[$place + 1])) {
			return $one->guarded->run($code, $this->grace, $loginEvery);
		}
		try {
			$next = fn (): mixed => $this->guard($code, $place + 1, $loginEvery);
			return $one->guarded->run($next, $this->grace, $loginEvery);
		} finally {
			$one->hasOutlastedWork = $one->running->lock->isHeld();
		}
	}

	/**
	 * Each of these does nothing if its step has not begun.
	 *
	 * @param list<RunningLock> $locks
	 */
	private function endSteps(array $locks): void
	{
		$running = array_pop($locks);
		try {
			OldSnapshot::end($running);
		} finally {
			$running->confirm = null;
			if ($locks === []) {
				StaleSaves::end($running);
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
