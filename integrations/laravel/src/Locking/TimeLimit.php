<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Illuminate\Queue\Jobs\Job;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Facades\Config;
use RedisLock\Laravel\Queue\MockedJob;
use RedisLock\Laravel\Queue\WorkerTimeout;
use RedisLock\Laravel\Support\Mock;

/**
 * How long healthy work may run. The work's lock must last that long, and work that hangs for longer must lose the
 * lock.
 *
 * @internal
 */
final class TimeLimit
{
	/**
	 * @param float $timeout the longest timeout that is known for the job, in seconds; 0: there is none
	 * @param bool $isOpen the job may run without a limit, or its limit is not known
	 * @param float $redelivery the queue's retry_after if PHP cannot enforce a timeout, or else 0
	 * @param bool $isGuessed $timeout is only the worker's --timeout, which PHP cannot enforce
	 */
	private function __construct(
		private readonly float $timeout = 0.0,
		public readonly bool $isOpen = true,
		private readonly float $redelivery = 0.0,
		public readonly bool $isGuessed = false,
	) {
	}

	/** @param mixed $timeout the job's own timeout, as for ofTimeout() */
	public static function ofJob(?Job $queued, mixed $timeout, WorkerTimeout $worker): self
	{
		if ($queued === null) {
			return new self();
		}
		$outer = $queued instanceof SyncJob ? MockedJob::filter($worker->job()) : null;
		return self::of($queued, $timeout, $outer, $worker);
	}

	/** A callback has no timeout of its own, but the queued job around it may have one. */
	public static function ofCallback(WorkerTimeout $worker): self
	{
		return self::of(null, null, MockedJob::filter($worker->job()), $worker);
	}

	/**
	 * Returns a copy for a job that may run without a limit. Its lock is renewed at least as long as before, and at
	 * least for the "forever" setting.
	 */
	public function asOpen(): self
	{
		return new self($this->timeout, true, $this->redelivery);
	}

	/**
	 * Returns for how many seconds a lock with this TTL is renewed, if the limit is not open. The renewal outlasts the
	 * job's timeout, so that the timeout ends a hanging job first.
	 */
	public function renewal(float $lease): float
	{
		return max($this->timeout + $lease, $this->redelivery);
	}

	/**
	 * Returns how many seconds a job may wait for a list of locks: half its timeout, which leaves half for the work.
	 */
	public function longestWait(): float
	{
		// If there is no timeout, or we cannot see it, go by the worker's default of a minute.
		return $this->timeout > 0 ? $this->timeout / 2 : 30.0;
	}

	/** Returns the shortest TTL that outlasts the job without a renewal, or 0 if no limit is known. */
	public function wholeRun(): float
	{
		return max($this->timeout > 0 ? $this->timeout + 1 : 0.0, $this->redelivery);
	}

	/** @param Job|null $outer the worker's job, if the work runs synchronously inside it */
	private static function of(?Job $queued, mixed $own, ?Job $outer, WorkerTimeout $worker): self
	{
		$ofOuter = $outer?->timeout();
		$around = $outer === null ? null : $ofOuter ?? $worker->option;
		$limit = $around === null ? self::ofTimeout($own, $worker) : self::ofSynchronousJob($own, $around, $worker);
		if (WorkerTimeout::isEnforced() || Mock::is($queued)) {
			return $limit;
		}
		$connection = ($outer ?? $queued)?->getConnectionName();
		$redelivery = $connection === null ? 0 : Config::get("queue.connections.$connection.retry_after", 0);
		$isGuessed = !$limit->isOpen && $own === null && $ofOuter === null;
		return new self($limit->timeout, $limit->isOpen, (float) $redelivery, $isGuessed);
	}

	/** @param mixed $timeout 0: there is no limit; null: the worker's --timeout applies. From env(), it is a string */
	private static function ofTimeout(mixed $timeout, WorkerTimeout $worker): self
	{
		$seconds = (float) ($timeout ?? $worker->lastOption);
		$isKnown = $timeout !== null || $worker->option !== null;
		// Keep the seconds even if the limit is open, because the polyfill uses them as the shortest TTL.
		return new self(max($seconds, 0.0), isOpen: !$isKnown || $seconds <= 0);
	}

	/**
	 * Laravel ignores the timeout of a synchronous job, and applies the timeout of the queued job around it.
	 *
	 * @param mixed $own the job's own timeout, as for ofTimeout()
	 * @param mixed $around the timeout of the queued job around it, which is never null
	 */
	private static function ofSynchronousJob(mixed $own, mixed $around, WorkerTimeout $worker): self
	{
		if ($own === null && $around > 0 && $worker->willEndJob()) {
			return self::ofTimeout($around, $worker);
		}
		// Use the longer of the two limits, because the job may run for as long as either allows.
		$alone = self::ofTimeout($own, $worker);
		return new self(max($alone->timeout, (float) $around), isOpen: $alone->isOpen || $around <= 0);
	}
}
