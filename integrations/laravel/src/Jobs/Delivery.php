<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Jobs;

use Closure;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Facades\Config;
use RedisLock\Common\Support\Callbacks;
use RedisLock\FailureException;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Cache\LocalFence;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Checkpoint\WorkerProcess;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Locking\Attempt;
use RedisLock\Laravel\Locking\Callback;
use RedisLock\Laravel\Locking\Confirmation;
use RedisLock\Laravel\Locking\Lease;
use RedisLock\Laravel\Locking\Terms;
use RedisLock\Laravel\Once\UnfinishedWork;
use RedisLock\Laravel\Queue\Caller;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Laravel\Queue\MockedJob;
use RedisLock\Laravel\Reload\MissingModel;
use RedisLock\Laravel\Reload\QueuedModels;
use RedisLock\Laravel\Reload\StaleSaves;
use RedisLock\Laravel\Reload\UnreachableOrigin;
use RedisLock\Laravel\Requeueing\Contention;
use RedisLock\Laravel\Requeueing\Requeue;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Support\Reporter;
use RedisLock\Laravel\Writes\DefaultFence;
use RedisLock\Laravel\Writes\FencedWrites;
use RedisLock\Laravel\Writes\OldSnapshot;
use RedisLock\Laravel\Writes\TableAccess;
use RedisLock\Laravel\Writes\UnfencedWrites;
use RedisLock\NotAcquiredException;

/**
 * One pass of a job or a Callback through Fenced: it acquires the lock, runs the job under it, and releases it.
 *
 * @internal
 */
final class Delivery
{
	private readonly ?Contention $contention;
	private readonly Lease $lease;
	private readonly float $wait;
	private readonly float $grace;
	private readonly GuardedMutex|LocalFence $lock;
	private readonly ?Store $store;

	/** @var list<string> */
	private readonly array $connections;

	public function __construct(
		private readonly object $job,
		private readonly Terms $terms,
		private readonly Caller $caller,
	) {
		// Before the lock, so that an unsupported queue shows in the first job, and not only under load.
		$this->contention = Admission::contentionOf($job->job ?? null, $terms);
		// The facade remembers the repository, whereas config() asks the container each time.
		$config = Config::getFacadeRoot();
		$this->lease = new Lease($job, $terms, $config);
		$this->wait = $terms->wait ?? (float) Settings::seconds('fenced.wait', $config);
		$this->grace = $terms->grace ?? (float) Settings::seconds('fenced.grace', $config);
		$this->connections = $terms->fencedConnections();
		JobReports::check($job, $terms, $config);
		// A job that has lost its lock must not wait for the lock of a job that it runs.
		Checkpoints::reach();
		// We keep the store, because the job may switch to another tenant's.
		[$this->lock, $this->store] = $this->lease->lockAndStore(new LockStores(app()));
	}

	/**
	 * @param Closure(object): mixed $next
	 * @param Closure(): float $minHold asked after the job, which may call holdAtLeast() while it runs
	 */
	public function run(Closure $next, Closure $minHold): mixed
	{
		JobRun::recordWorker($this->caller);
		$prefix = Settings::isOn('fence_by_prefix') ? $this->store?->lockPrefix() : null;
		Fences::add($this->job, $this->terms->name, $this->lock, $prefix);
		try {
			$admission = new Admission($this->job, $this->terms, $this->contention, $this->store, $this->caller);
			$queued = $this->job->job ?? null;
			$holder = $queued instanceof SyncJob ? Fences::holder($this->terms->name) : null;
			$onReentry = $holder instanceof Callback && $this->terms->limit === null ? $holder->onReentry : null;
			// If a route holds this name, try without waiting, because it may mean another lock in another store.
			if ($admission->acquire($this->lock, $onReentry === null ? $this->wait : 0.0)) {
				return $this->runAndRelease($next, $admission, $minHold);
			}
			if ($onReentry !== null) {
				$onReentry($this->job, $queued, $this->terms->name);
				return null;
			}
			JobReports::checkRefusal($this->job, $this->terms, $this->wait);
			if ($this->job instanceof Callback) {
				throw Requeue::notAcquired($this->terms, Callback::outcomeIfHeld());
			}
			$admission->settleWithoutLock();
			return null;
		} finally {
			Fences::remove($this->job, $this->terms->name);
		}
	}

	private function runAndRelease(Closure $next, Admission $admission, Closure $minHold): mixed
	{
		$lock = $this->lock;
		$name = $this->terms->name;
		$start = hrtime(true);
		$hold = 0.0;
		// The caller of run() goes on afterwards, so its callback is never interrupted.
		$worker = $this->job instanceof Callback ? null : $this->caller->dedicatedWorker;
		$process = $worker === null ? null : new WorkerProcess($worker, $this->caller->isDaemon);
		$attempt = new Attempt($lock, $name, $process);
		try {
			if ($admission->settleIfDone() !== null) {
				return null;
			}
			$result = $this->runFenced($next, $attempt, $admission->hasWaited);
			if ($result instanceof MissingModel || $result instanceof UnreachableOrigin) {
				$admission->settleWithoutReload($result);
				return null;
			}
			if (!$this->hasGivenUp()) {
				$hold = $attempt->stopped ? 0.0 : $minHold();
				$admission->recordSuccess();
			}
			return $result;
		} finally {
			$worked = (hrtime(true) - $start) / 1e9;
			// Only now, because a job may run synchronously as well as in a worker without any harm.
			if ($attempt->whyNotInterrupted !== null && JobReports::asksForInterruption($this->terms)) {
				Reporter::log(JobReports::notInterrupted($this->job, $attempt->whyNotInterrupted));
			}
			$retry = $this->store?->retry(afterWork: true);
			$work = JobReports::kindOf($this->job);
			$hasLapsed = $this->job instanceof Callback && !$lock->isHeld();
			$seconds = $this->lease->seconds;
			$wasLost = Fences::giveBack($lock, $name, $seconds, $worked, $attempt->stopped, $hold, $retry, $work);
			if ($this->job instanceof Callback) {
				$this->job->wasStopped = $attempt->stopped;
				$this->job->hasLostLock = $hasLapsed || $wasLost;
			}
		}
	}

	/** From the outside in: the fence, the checkpoints, the reload of models, the job. */
	private function runFenced(Closure $next, Attempt $attempt, bool $hasWaited): mixed
	{
		$running = $this->caller->job;
		$work = static fn (object $job): mixed => QueuedModels::reload($job, $running, $hasWaited) ?? $next($job);
		$run = fn (): mixed => $attempt->run($this->job, $work, $this->grace, $this->lease->loginEvery());
		if ($this->terms->limit === null) {
			$run = static fn (): mixed => OldSnapshot::avoid($run);
		}
		if ($this->connections === []) {
			return $run();
		}
		$claim = Fences::claim($this->lock, $this->terms->name);
		$run = static fn (): mixed => StaleSaves::refuseIn($run);
		$run = fn (): mixed => UnfencedWrites::under($claim, fn (): bool => Confirmation::of($this->lock), $run);
		if ($this->terms->fencesByDefault()) {
			DefaultFence::add($claim);
		}
		$checked = function () use ($claim, $run): mixed {
			$this->requireTable();
			return UnfinishedWork::checkJob($this->job, $claim, $run);
		};
		$isSettled = fn (): bool => Attempt::isSettled($this->job);
		try {
			return FencedWrites::job($claim, $this->connections, $checked, $isSettled);
		} catch (NotAcquiredException | FailureException $problem) {
			if ($this->job instanceof Callback) {
				Callbacks::warnOfInnerLock($this->job->label, $claim, $problem, Reporter::warn(...));
			}
			throw $problem;
		}
	}

	/** Only the default connection is checked, because the others may not lead to their tenant yet. */
	private function requireTable(): void
	{
		$isByDefault = $this->terms->fencesByDefault();
		// A callback has no retry, and would pay for the check in each request. A test may have no database at all.
		if (($isByDefault || !$this->job instanceof Callback) && !Environment::isTest()) {
			$name = (string) Config::get('database.default');
			if (in_array($name, $this->connections, true)) {
				TableAccess::require($name, $isByDefault);
			}
		}
	}

	private function hasGivenUp(): bool
	{
		$queued = MockedJob::filter($this->job->job ?? null);
		return $queued !== null && ($queued->hasFailed() || $queued->isReleased());
	}
}
