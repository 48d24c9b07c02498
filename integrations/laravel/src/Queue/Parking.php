<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Queue;

use Closure;
use Illuminate\Support\Carbon;
use RedisLock\Client;
use RedisLock\Laravel\Store;
use RedisLock\Mutex;
use RedisLock\Worker\Holder;

/**
 * Lets a job of Fenced::writes() wait for its lock in the queue, so that its worker can run other jobs.
 *
 * @internal
 */
final class Parking
{
	/** Seconds. Waiting for a short holder is cheaper than a second delivery. */
	private const MOMENT = 0.02;

	/** Seconds after a full wait in vain in which no other worker of the queue tries one. */
	private const PAUSE = 10.0;

	/** The tag of the lock that this worker's last job did not get. A burst of jobs for it need not wait one by one. */
	private static ?string $lastRefused = null;

	/** @var array<string, Mutex> by name: the pauses that this worker has begun behind holders that wake nobody */
	private static array $pauses = [];

	private readonly Client $client;

	private readonly string $tag;

	/** Of the lock that lets only one worker of the queue wait. */
	private readonly string $waiterName;

	private readonly ParkedJobs $jobs;

	/** Call it before the job runs, because the job may switch the store to another tenant. */
	public function __construct(
		private readonly Contention $contention,
		private readonly Store $store,
		private readonly string $name,
		private readonly int $longestDelay,
	) {
		$this->client = $store->client();
		$this->tag = hash('xxh128', $store->lockPrefix() . $name);
		$this->waiterName = "redislock:waiter:$this->tag:{$contention->job->getQueue()}";
		$this->jobs = new ParkedJobs($contention->job, $this->tag, $longestDelay);
	}

	/**
	 * @param Closure(float): ?int $acquire waits that many seconds for the lock
	 * @param float $fullWait what the job waits where parking could harm it
	 * @param bool $isRepeatable whether the middleware before this one may run again
	 * @return int|null the fence
	 */
	public function acquire(Closure $acquire, float $fullWait, bool $isRepeatable): ?int
	{
		$now = Carbon::now()->getTimestamp();
		$deadline = min($this->contention->end(), $this->contention->job->retryUntil() ?: PHP_INT_MAX);
		// A parked job might return too late, or be counted twice by a rate limiter.
		$mustWait = $deadline - $now <= $this->longestDelay || !$isRepeatable;
		$moment = self::$lastRefused === $this->tag ? 0.0 : self::MOMENT;
		$fence = $acquire($mustWait ? $fullWait : $moment);
		if ($fence === null && !$mustWait) {
			$fence = $this->waitInLine($acquire, $fullWait, isOverdue: $now - $this->contention->since > $fullWait);
		}
		self::$lastRefused = $fence === null ? $this->tag : null;
		return $fence;
	}

	/** Call it when the job has its lock. */
	public function acquired(): void
	{
		// The long holder has gone, so the next one is worth a wait again.
		if (isset(self::$pauses[$this->waiterName])) {
			rescue(fn (): bool => self::$pauses[$this->waiterName]->release());
			unset(self::$pauses[$this->waiterName]);
		}
		$this->wakeAfterJob();
	}

	public function park(int $delay): void
	{
		// A job with a deadline needs each of its own deliveries. One that has had the lock was not refused.
		$mayBePostponed = !$this->contention->hasDeadline() && !$this->contention->hadLock;
		$delay = $this->contention->refund($delay, $this->jobs->fields($mayBePostponed));
		$this->jobs->add($delay);
		$hasReturnedInVain = $this->contention->refunds > 0;
		if ($mayBePostponed && $hasReturnedInVain) {
			$waited = Carbon::now()->getTimestamp() - $this->contention->since;
			AfterJob::add($this->contention->job, fn () => $this->jobs->postponeOthers($delay, $waited));
		}
		// The holder may have ended before it could see this job.
		$this->wakeAfterJob();
	}

	/** Not if somebody has the lock again: the woken job would only be parked once more. */
	private function wakeAfterJob(): void
	{
		$isFree = fn (): bool => !$this->client->inspect($this->name)['held'];
		AfterJob::add($this->contention->job, fn () => $this->jobs->wakeOne($isFree));
	}

	/**
	 * One worker for each lock and queue waits if the holder will not wake the job. It also waits for an overdue job,
	 * because other waiters could keep the lock from parked jobs for ever. Nobody waits for a holder that has outlasted
	 * such a wait already.
	 *
	 * @param Closure(float): ?int $acquire
	 */
	private function waitInLine(Closure $acquire, float $wait, bool $isOverdue): ?int
	{
		$holder = Holder::find($this->client, $this->name);
		$wakes = JobLabel::wakes($this->contention->job, $holder);
		if (($wakes && !$isOverdue) || time() - ($holder->since ?? time()) > $wait) {
			return null;
		}
		[$client, $name] = $this->store->locate($this->waiterName, false);
		$waiter = $client->lock($name, self::PAUSE, autoRelease: false);
		if (rescue(static fn (): ?int => $waiter->acquire()) === null) {
			return null;
		}
		$fence = $acquire($wait);
		if ($fence !== null) {
			rescue(static fn (): bool => $waiter->release());
		} elseif (!$wakes) {
			self::$pauses = array_filter(self::$pauses, static fn (Mutex $pause): bool => $pause->isHeld());
			self::$pauses[$this->waiterName] = $waiter;
		}
		return $fence;
	}
}
