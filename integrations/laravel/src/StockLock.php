<?php
declare(strict_types=1);

namespace RedisLock\Laravel;

use Illuminate\Contracts\Cache\Lock as LockContract;
use Illuminate\Contracts\Cache\LockProvider;

/**
 * A lock of Laravel's array, file or database store, with the time of its acquisition as its fence. For the environment
 * "local", where all workers have one clock.
 *
 * @internal
 */
final class StockLock
{
	private ?LockContract $lock = null;

	private float $since = 0.0;

	private float $until = 0.0;

	private readonly int|false $pid;

	public function __construct(private readonly LockProvider $store, private string $name, private readonly int $lease)
	{
		$this->pid = getmypid();
		// The database store has a text column of 255 characters, and takes a refused name for a held lock.
		$this->name = preg_match('/^[^\0]{1,190}$/uD', $name) === 1 ? $name : hash('sha256', $name);
	}

	/** dd() and exit skip the job's `finally`. A forked child leaves the lock to its parent. */
	public function __destruct()
	{
		if ($this->lock !== null && $this->pid === getmypid()) {
			rescue($this->lock->release(...), report: false);
		}
	}

	public function acquire(): bool
	{
		$isTaken = $this->take($this->lease);
		$this->since = microtime(true);
		return $isTaken;
	}

	public function releaseAfter(float $minHold): bool
	{
		$left = $this->since + $minHold - microtime(true);
		try {
			return $left > 0 ? $this->expireIn($left) : (bool) $this->lock?->release();
		} finally {
			$this->lock = null;
		}
	}

	public function refresh(?float $seconds): bool
	{
		$seconds ??= $this->lease;
		return $this->remaining() > 0 && ($seconds <= $this->remaining() || $this->expireIn($seconds));
	}

	public function fence(): int
	{
		return (int) ($this->since * 1e6);
	}

	public function remaining(): float
	{
		return $this->lock === null ? 0.0 : max(0.0, $this->until - microtime(true));
	}

	private function take(int $seconds): bool
	{
		// These stores count whole seconds.
		$this->until = time() + $seconds;
		$lock = $this->store->lock($this->name, $seconds);
		$this->lock = $lock->get() ? $lock : null;
		return $this->lock !== null;
	}

	private function expireIn(float $seconds): bool
	{
		$seconds = (int) ceil($seconds);
		if ($this->lock === null || !method_exists($this->lock, 'refresh')) {
			// Before a version of Laravel 12, a lock cannot change its expiry.
			return $this->lock?->release() && $this->take($seconds);
		}
		$this->until = time() + $seconds;
		return $this->lock->refresh($seconds);
	}
}
