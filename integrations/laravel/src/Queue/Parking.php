<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Queue;

use Closure;
use Illuminate\Support\Carbon;
use RedisLock\Client;
use RedisLock\Laravel\Contention;
use RedisLock\Laravel\Store;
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

	private readonly Client $client;

	private readonly string $tag;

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
		if ($fence === null && !$mustWait && $now - $this->contention->since > $fullWait) {
			$fence = $this->waitInLine($acquire, $fullWait);
		}
		self::$lastRefused = $fence === null ? $this->tag : null;
		return $fence;
	}

	public function park(int $delay): void
	{
		$delay = $this->contention->refund($delay, $this->jobs->fields());
		$this->jobs->add($delay);
		// The holder may have ended before it could see this job.
		$this->wakeAfterJob();
	}

	/** Not if somebody has the lock again: the woken job would only be parked once more. */
	public function wakeAfterJob(): void
	{
		$isFree = fn (): bool => !$this->client->inspect($this->name)['held'];
		AfterJob::add($this->contention->job, fn () => $this->jobs->wakeOne($isFree));
	}

	/**
	 * Callers that wait, and jobs of other queues, could keep the lock from parked jobs for ever. So one worker for
	 * each lock and queue waits among them, unless the holder has outlasted such a wait already.
	 *
	 * @param Closure(float): ?int $acquire
	 */
	private function waitInLine(Closure $acquire, float $wait): ?int
	{
		if (time() - (Holder::find($this->client, $this->name)->since ?? time()) > $wait) {
			return null;
		}
		$queue = $this->contention->job->getQueue();
		[$client, $name] = $this->store->locate("redislock:waiter:$this->tag:$queue", false);
		$waiter = $client->lock($name, self::PAUSE, autoRelease: false);
		$fence = rescue(static fn (): ?int => $waiter->acquire()) === null ? null : $acquire($wait);
		if ($fence !== null) {
			rescue(static fn (): bool => $waiter->release());
		}
		return $fence;
	}
}
