<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use Closure;
use Illuminate\Queue\Events\JobAttempted;
use Illuminate\Support\Carbon;
use RedisLock\Client;
use RedisLock\Common\Support\Holder;
use RedisLock\Common\Support\SnoozedFlag;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Queue\Caller;
use RedisLock\Laravel\Queue\JobLabel;
use RedisLock\Laravel\Queue\JobRun;

/**
 * Lets a job of Fenced::writes() wait for its lock in the queue, so that its worker can run other jobs.
 *
 * @internal
 */
final class Snoozing
{
	/**
	 * Seconds that a job waits for its lock before it is snoozed. Waiting for a short holder is cheaper than a second
	 * delivery.
	 */
	private const MOMENT = 0.02;

	private readonly WaitHistory $history;

	private readonly Client $client;

	private readonly string $tag;

	/** The name of a helper lock, which ensures that only one worker per queue waits. */
	private readonly string $waiterName;

	public readonly SnoozedJobs $jobs;

	/** Create this object before the job runs, because the job may switch the store to another tenant. */
	public function __construct(
		private readonly Contention $contention,
		private readonly Caller $caller,
		private readonly Store $store,
		private readonly string $name,
		private readonly int $longestDelay,
	) {
		$this->history = WaitHistory::ofWorker();
		$this->client = $client = $store->client();
		$this->tag = SnoozedCount::tag($store, $name);
		$this->waiterName = "redislock:waiter:$this->tag:{$contention->job->getQueue()}";
		$flag = new SnoozedFlag($store->locate($this->tag, fences: false)[0], $this->tag);
		$isFree = static fn (): bool => !$client->inspect($name)['held'];
		$this->jobs = new SnoozedJobs($contention->job, $this->tag, $longestDelay, $flag, $isFree);
	}

	/**
	 * @param Closure(float): ?int $acquire waits that many seconds for the lock
	 * @param float $fullWait seconds to wait if snoozing could harm the job
	 * @param float|null $turnWait seconds that a job which takes its list in order may wait in line, even for a holder
	 *        that would wake it. Null for other jobs
	 * @return int|null the fencing token, or null if the lock is still busy
	 */
	public function acquire(Closure $acquire, float $fullWait, ?float $turnWait): ?int
	{
		$now = Carbon::now()->getTimestamp();
		$deadline = min($this->contention->end(), $this->contention->job->retryUntil() ?: PHP_INT_MAX);
		if ($deadline - $now <= $this->longestDelay || !$this->caller->isRepeatable) {
			// Wait for the full time, because a snoozed job might return after its deadline, or be counted twice by a
			// rate limiter.
			$fence = $acquire($fullWait);
			if ($fence === null && $turnWait > $fullWait) {
				// Subtract the first wait, because both waits together could use up the job's timeout.
				$waitForRest = static fn (float $wait): ?int => $acquire($wait - $fullWait);
				$fence = $this->waitInLine($waitForRest, $fullWait, $turnWait);
			}
		} elseif ($this->history->hasRecentTimeout() && $this->isHeldLongerThan($turnWait ?? $fullWait)) {
			// Do not wait for a long holder if a recent wait has timed out, because the worker would otherwise waste a
			// wait on each lock that is held for long. A holder that has only just begun is still worth a wait.
			$fence = $acquire(0.0);
		} else {
			$fence = $acquire($this->history->lastRefused === $this->tag ? 0.0 : self::MOMENT)
				?? $this->waitInLine($acquire, $fullWait, $turnWait);
		}
		$this->history->lastRefused = $fence === null ? $this->tag : null;
		return $fence;
	}

	/** Call it when the job has this lock. */
	public function acquired(): void
	{
		// End the pause in waiting. The long holder has gone, so the next holder is worth a wait again.
		$this->history->endPause($this->waiterName);
	}

	/** @return array<string, string|list<string>> what the job's payload must contain when it is snoozed */
	public function payloadFields(): array
	{
		return $this->jobs->fields($this->mayBePostponed());
	}

	/** Call it when the job is back on its queue, with a delay of that many seconds. */
	public function snoozed(int $delay): void
	{
		if (JobRun::canWaitFor(JobAttempted::class, $this->contention->job)) {
			// Register the job only when this worker has finished with it. If the job were woken earlier, the next
			// worker would run into what this worker still holds for the job.
			JobRun::after($this->contention->job, $this->jobs->add(...));
		} else {
			$this->jobs->add();
		}
		$wasSnoozedBefore = $this->contention->refunds > 0;
		if ($wasSnoozedBefore && $this->mayBePostponed()) {
			$waited = $this->contention->secondsWaited();
			JobRun::after($this->contention->job, fn () => $this->jobs->postponeOthers($delay, $waited));
		}
		// Wake a job ourselves if the lock is free by now, because the holder may have ended before it could see this
		// job.
		(new WakeUps($this->contention))->add($this->jobs);
	}

	/**
	 * Whether postponeOthers() may delay this job. It may not delay a job with a deadline, which needs each of its own
	 * deliveries, or a job that has had the lock, and so was not refused.
	 */
	private function mayBePostponed(): bool
	{
		return !$this->contention->hasDeadline() && !$this->contention->hadLock;
	}

	/**
	 * Waits for the lock in this worker, instead of snoozing the job. Only one worker for each lock and queue does so,
	 * and only if the holder will not wake the job, or if the job is overdue. An overdue job waits because other
	 * waiters could otherwise keep the lock from snoozed jobs for ever. No worker waits for a holder that has already
	 * had the lock for longer than the wait.
	 *
	 * @param Closure(float): ?int $acquire
	 */
	private function waitInLine(Closure $acquire, float $fullWait, ?float $turnWait): ?int
	{
		$holder = Holder::find($this->client, $this->name);
		$wakes = JobLabel::wakes($this->contention->job, $holder);
		// A holder without details gets no long wait, because nothing says how long it has had the lock.
		$wait = $holder === null ? $fullWait : $turnWait ?? $fullWait;
		$isOverdue = $turnWait !== null || $this->contention->secondsWaited() > $fullWait;
		if (($wakes && !$isOverdue) || time() - ($holder->since ?? time()) > $wait) {
			return null;
		}
		[$client, $name] = $this->store->locate($this->waiterName, false);
		$waiter = $client->lock($name, max(WaitHistory::PAUSE, $wait), autoRelease: false);
		$start = WaitHistory::now();
		$waiterFence = rescue(static fn (): ?int => $waiter->acquire());
		if ($waiterFence === null) {
			return null;
		}
		$fence = $acquire($wait);
		if ($fence !== null) {
			rescue(static fn (): bool => $waiter->release());
			return $fence;
		}
		$this->history->recordTimeout($start, $waiterFence);
		if (!$wakes) {
			$this->history->beginPause($this->waiterName, $waiter);
		}
		return null;
	}

	/**
	 * Whether the current holder has had the lock for longer than this. The age is estimated from the fencing token,
	 * because most holders that are not jobs store no start time.
	 */
	private function isHeldLongerThan(float $seconds): bool
	{
		// Ignore a failure of Redis here, because the acquire call that follows retries and reports it.
		$lock = rescue(fn (): array => $this->client->inspect($this->name), report: false);
		return isset($lock['fence']) && $lock['held'] && $this->history->ageOf($lock['fence']) > $seconds;
	}
}
