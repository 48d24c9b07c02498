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
	/** Seconds. Waiting for a short holder is cheaper than a second delivery. */
	private const MOMENT = 0.02;

	private readonly WaitHistory $history;

	private readonly Client $client;

	private readonly string $tag;

	/** The name of a helper lock, which ensures that only one worker per queue waits. */
	private readonly string $waiterName;

	public readonly SnoozedJobs $jobs;

	/** Call it before the job runs, because the job may switch the store to another tenant. */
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
	 * @param float $fullWait what the job waits where snoozing could harm it
	 * @param float|null $turnWait for a list that takes its locks in order: how long it may wait in line, whoever holds
	 *        the lock
	 * @return int|null the fence
	 */
	public function acquire(Closure $acquire, float $fullWait, ?float $turnWait): ?int
	{
		$now = Carbon::now()->getTimestamp();
		$deadline = min($this->contention->end(), $this->contention->job->retryUntil() ?: PHP_INT_MAX);
		if ($deadline - $now <= $this->longestDelay || !$this->caller->isRepeatable) {
			// A snoozed job might return too late, or be counted twice by a rate limiter.
			$fence = $acquire($fullWait);
			if ($fence === null && $turnWait > $fullWait) {
				// Subtract the first wait, because both waits together could use up the job's timeout.
				$waitForRest = static fn (float $wait): ?int => $acquire($wait - $fullWait);
				$fence = $this->waitInLine($waitForRest, $fullWait, $turnWait);
			}
		} elseif ($this->history->hasRecentTimeout() && $this->isHeldLongerThan($turnWait ?? $fullWait)) {
			// Otherwise, many locks that are held for long would cost a wait each. A recent holder is still worth one.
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
		// The long holder has gone, so the next one is worth a wait again.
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
			// Let nobody wake the job yet, because the next worker would meet what this one still holds for it.
			JobRun::after($this->contention->job, $this->jobs->add(...));
		} else {
			$this->jobs->add();
		}
		$wasSnoozedBefore = $this->contention->refunds > 0;
		if ($wasSnoozedBefore && $this->mayBePostponed()) {
			$waited = $this->contention->secondsWaited();
			JobRun::after($this->contention->job, fn () => $this->jobs->postponeOthers($delay, $waited));
		}
		// The holder may have ended before it could see this job.
		(new WakeUps($this->contention))->add($this->jobs);
	}

	/** A job with a deadline needs each of its own deliveries. One that has had the lock was not refused. */
	private function mayBePostponed(): bool
	{
		return !$this->contention->hasDeadline() && !$this->contention->hadLock;
	}

	/**
	 * One worker for each lock and queue waits if the holder will not wake the job. It also waits for an overdue job,
	 * because other waiters could keep the lock from snoozed jobs for ever. Nobody waits for a holder that has outlasted
	 * such a wait already.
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

	/** It goes by the fencing token, because most holders that are not jobs store no details. */
	private function isHeldLongerThan(float $seconds): bool
	{
		// If Redis is failing, the acquire call that follows retries and reports that.
		$lock = rescue(fn (): array => $this->client->inspect($this->name), report: false);
		return isset($lock['fence']) && $lock['held'] && $this->history->ageOf($lock['fence']) > $seconds;
	}
}
