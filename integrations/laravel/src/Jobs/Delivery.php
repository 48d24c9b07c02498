<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Jobs;

use Closure;
use Illuminate\Contracts\Queue\Job as JobContract;
use Illuminate\Database\QueryException;
use Illuminate\Queue\Jobs\Job;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Facades\Config;
use Illuminate\Support\Facades\Log;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Checkpoint\WorkerProcess;
use RedisLock\Laravel\Locking\Acquisition;
use RedisLock\Laravel\Locking\FollowUps;
use RedisLock\Laravel\Locking\LockedRun;
use RedisLock\Laravel\Locking\Terms;
use RedisLock\Laravel\Locking\TimeLimit;
use RedisLock\Laravel\Locking\Work;
use RedisLock\Laravel\Locking\WorkReports;
use RedisLock\Laravel\Queue\Caller;
use RedisLock\Laravel\Queue\JobLabel;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Laravel\Queue\MockedJob;
use RedisLock\Laravel\Queue\WorkerTimeout;
use RedisLock\Laravel\Reload\MissingModel;
use RedisLock\Laravel\Reload\QueuedModels;
use RedisLock\Laravel\Reload\UnreachableOrigin;
use RedisLock\Laravel\Requeueing\Contention;
use RedisLock\Pdo\CannotFenceException;

/**
 * One pass of a job through the Fenced middleware. LockedRun takes the locks, and this class adds the requeueing of the
 * job and the reload of its models.
 *
 * @internal
 */
final class Delivery
{
	/**
	 * How many rounds a job tries to get all locks of its list before it is snoozed. The limit frees the worker for
	 * other jobs.
	 */
	private const MAX_ROUNDS = 5;

	/** The number of seconds at which the wait of turnWait() stops growing. */
	private const LONGEST_TURN = 60.0;

	/** @var array<string, true> the jobs that this process has warned of */
	private static array $warned = [];

	/** The job's entry in its queue, or a test's double of that entry. Null if the job does not know its entry. */
	private readonly mixed $queued;

	private readonly Work $work;

	public function __construct(
		private readonly object $job,
		private readonly Terms $terms,
		private readonly Caller $caller,
	) {
		$this->queued = $job->job ?? null;
		$this->work = Work::ofJob($job);
	}

	/**
	 * @param Closure(object): mixed $next
	 * @param Closure(): float $minHold asked after the job, which may call holdAtLeast() while it runs
	 */
	public function run(Closure $next, Closure $minHold): mixed
	{
		$entry = JobLabel::queued($this->job);
		// Decode the payload once and pass it on, because each getter of Laravel's job would decode it again.
		$payload = (array) $entry?->payload();
		// Check the queue before taking the lock, so that an unsupported queue fails the first job, and not only a job
		// that finds its lock busy.
		$contention = Admission::contentionOf($this->queued, $this->terms, $payload);
		JobRun::recordWorker($this->caller);
		$run = $this->prepare($entry, $payload);
		$admission = new Admission($this->job, $this->terms, $contention, $run->store, $this->caller);
		$isQueuedList = count($this->terms->names) > 1 && $entry !== null && !$entry instanceof SyncJob;
		$turnWait = $isQueuedList ? $this->turnWait($run, $entry, $contention) : null;
		$acquire = function (Acquisition $lock, float $wait) use ($run, $admission, $entry, $turnWait): bool {
			// Do not wait for a lock that the job's caller holds, because the caller cannot release it meanwhile. Still
			// try once, because the same name may mean a lock in another store.
			$isBlocked = $this->mayFollowCaller($run, $lock->name, $entry)
				|| ($this->queued instanceof SyncJob && $run->isHeldByRoute($lock->name));
			$wait = $isBlocked ? 0.0 : $wait;
			return $turnWait === null
				? $admission->acquire($lock, $wait, mayWaitInLine: count($run->held) === 1)
				: $admission->acquire($lock, min($wait, $run->wait), mayWaitInLine: true, turnWait: $wait);
		};
		return $run->hold(
			$acquire,
			fn (): mixed => $this->runJob($run, $admission, $next, $minHold),
			fn (string $busy) => $this->settleWithoutLock($run, $admission, $busy, $entry),
			// Limit the rounds only for a job that can be snoozed. Any other job keeps trying until its wait ends,
			// because a job that gave up would throw, be dropped, or never be woken.
			$isQueuedList && $this->terms->snoozes() ? self::MAX_ROUNDS : PHP_INT_MAX,
			$turnWait,
		);
	}

	/**
	 * Returns how long a job that has come back from its queue waits for each lock of its list. Such a job keeps each
	 * lock while it waits for the next, because the locks may never be free at the same moment. The wait grows with the
	 * job's time in the queue, until it outlasts the jobs that keep taking the locks first.
	 *
	 * @return float|null seconds for each lock, or null at the job's first delivery
	 */
	private function turnWait(LockedRun $run, Job $entry, ?Contention $contention): ?float
	{
		if ($contention === null) {
			return $entry instanceof JobContract && $entry->attempts() > 1 ? $run->wait : null;
		}
		if ($contention->refunds === 0) {
			return null;
		}
		return max($run->wait, min($contention->secondsWaited() / 2, $run->longestWait(), self::LONGEST_TURN));
	}

	/** @param Closure(): float $minHold as for run() */
	private function runJob(LockedRun $run, Admission $admission, Closure $next, Closure $minHold): mixed
	{
		if ($admission->settleIfDone() !== null) {
			return null;
		}
		$result = $run->fence(fn (): mixed => $this->prepareJob($run, $admission) ?? $next($this->job));
		if ($result instanceof MissingModel || $result instanceof UnreachableOrigin) {
			$admission->settleWithoutReload($result);
			return null;
		}
		if (!$this->hasGivenUp()) {
			$run->minHold = $run->wasStopped() ? 0.0 : $minHold();
			$admission->recordSuccess();
		}
		return $result;
	}

	/**
	 * Reloads the job's models, checks the fence table, and returns null if the job can start. The reload comes first,
	 * because it may write to the fence table, which saves the separate check.
	 */
	private function prepareJob(LockedRun $run, Admission $admission): MissingModel|UnreachableOrigin|null
	{
		try {
			$obstacle = QueuedModels::reload($this->job, $this->caller->job, $admission->hasWaited);
		} catch (QueryException $problem) {
			throw $problem->getPrevious() instanceof CannotFenceException ? $problem->getPrevious() : $problem;
		}
		if ($obstacle === null) {
			$run->requireTable();
		}
		return $obstacle;
	}

	/** @param array<mixed> $payload the entry's decoded payload */
	private function prepare(?Job $entry, array $payload): LockedRun
	{
		$wakes = $this->terms->snoozes() && Contention::knows($this->queued);
		$label = JobLabel::from($this->job, $payload, $wakes ? $entry : null);
		$worker = $this->caller->dedicatedWorker;
		$process = $worker === null ? null : new WorkerProcess($worker, $this->caller->isDaemon);
		$limit = $this->timeLimit($entry, $payload);
		return new LockedRun($this->work, $this->terms, $this->caller, $limit, $label, $process);
	}

	/** @param array<mixed> $payload the entry's decoded payload */
	private function timeLimit(?Job $entry, array $payload): TimeLimit
	{
		$worker = app(WorkerTimeout::class);
		$timed = $this->queued === null ? $entry : MockedJob::filter($this->queued);
		// Read the timeout from the payload for Laravel's own job classes. Ask any other class only once, because a
		// test's mock may count the calls.
		$isStock = Contention::knows($timed) || get_debug_type($timed) === SyncJob::class;
		$timeout = $isStock ? $payload['timeout'] ?? null : $timed?->timeout();
		$limit = TimeLimit::ofJob($timed, $timeout, $worker);
		if ($this->queued === null) {
			// Keep the timeout for a job without InteractsWithQueue too, because a lock that is not renewed must
			// outlast that timeout.
			return $limit->asOpen();
		}
		if ($timed !== null) {
			self::warnOfSecondWorker($timed, $timeout ?? ($worker->option ?: null));
		}
		return $limit;
	}

	private function settleWithoutLock(LockedRun $run, Admission $admission, string $busy, ?Job $entry): void
	{
		if ($this->mayFollowCaller($run, $busy, $entry)) {
			FollowUps::add($entry);
			return;
		}
		$isSynchronous = $this->queued instanceof SyncJob;
		if ($isSynchronous) {
			$run->refuseUnderRoute($busy);
		}
		// Do not warn about a queued job, because it returns to its queue, and runs once the lock is free.
		if ($isSynchronous || $this->queued === null) {
			WorkReports::checkRefusal($this->work, $this->terms, $busy, $run->wait);
		}
		$admission->settleWithoutLock();
	}

	/**
	 * Whether a job on a test's "sync" queue may be postponed until its caller releases this lock. A job from
	 * dispatchSync() may not, because its caller may rely on the outcome. Nor may a job with dontRelease(), which may
	 * be meant to end a recursion, unless a route holds the lock.
	 *
	 * @phpstan-assert-if-true =SyncJob $entry
	 */
	private function mayFollowCaller(LockedRun $run, string $name, ?Job $entry): bool
	{
		return $entry instanceof SyncJob && FollowUps::applyTo($name, $this->terms)
			&& ($this->job->connection ?? null) !== 'sync' && !SkippedMiddleware::isStandIn($this->queued)
			&& (!$this->terms->dropsIfHeld || $run->isHeldByRoute($name));
	}

	private function hasGivenUp(): bool
	{
		$queued = MockedJob::filter($this->job->job ?? null);
		return $queued !== null && ($queued->hasFailed() || $queued->isReleased());
	}

	/**
	 * Warns if the job's timeout is not shorter than retry_after. The queue gives a job that runs for so long to a
	 * second worker, which does all the work again.
	 */
	private static function warnOfSecondWorker(Job $queued, mixed $timeout): void
	{
		$after = $timeout === null ? null : Config::get("queue.connections.{$queued->getConnectionName()}.retry_after");
		$endsInTime = $after === null || ($timeout > 0 && $timeout < $after);
		if ($endsInTime || isset(self::$warned[$name = $queued->resolveName()])) {
			return;
		}
		self::$warned[$name] = true;
		Log::warning(sprintf(
			'%s %s, but after %d s the queue gives the job to a second worker, which runs it again. '
				. 'The job must have a timeout that is shorter than the retry_after option of the "%s" connection in '
				. 'config/queue.php.',
			Printable::text($name),
			$timeout > 0 ? "may run for $timeout s" : 'has no timeout',
			$after,
			$queued->getConnectionName(),
		));
	}
}
