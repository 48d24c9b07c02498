<?php
declare(strict_types=1);

namespace RedisLock\Laravel;

use Illuminate\Contracts\Cache\LockProvider;

/** @internal Gives a lock of one of Laravel's own stores what ArrayLock has. Its fence is the time of this machine. */
final class StockLock
{
	private readonly string $owner;

	private float $since = 0.0;

	private int $until = 0;

	public function __construct(private readonly LockProvider $store, private string $name, private readonly int $lease)
	{
		$this->owner = getmypid() . ':' . bin2hex(random_bytes(16));
		// The database store has a text column of 255 characters, and takes a refused name for a held lock.
		$this->name = preg_match('/^[^\0]{1,190}$/uD', $name) === 1 ? $name : hash('sha256', $name);
	}

	/** dd() and exit skip the job's `finally`. A forked child leaves the lock to its parent. */
	public function __destruct()
	{
		if ($this->until > 0 && str_starts_with($this->owner, getmypid() . ':')) {
			rescue(fn () => $this->releaseAfter(0), report: false);
		}
	}

	public function acquire(): bool
	{
		$this->until = $this->store->lock($this->name, $this->lease, $this->owner)->get() ? time() + $this->lease : 0;
		$this->since = microtime(true);
		return $this->until > 0;
	}

	public function releaseAfter(float $minHold): bool
	{
		[$left, $this->until] = [$this->since + $minHold - microtime(true), 0];
		return $left > 0 ? $this->expireIn($left) : $this->store->restoreLock($this->name, $this->owner)->release();
	}

	public function refresh(?float $seconds): bool
	{
		$seconds = max($seconds ?? $this->lease, $this->remaining());
		$this->until = $this->remaining() > 0 && $this->expireIn($seconds) ? time() + (int) ceil($seconds) : 0;
		return $this->until > 0;
	}

	public function fence(): int
	{
		return (int) ($this->since * 1e6);
	}

	public function remaining(): float
	{
		return max(0.0, $this->until - microtime(true));
	}

	private function expireIn(float $seconds): bool
	{
		$lock = $this->store->lock($this->name, (int) ceil($seconds), $this->owner);
		// Before a version of Laravel 12, a lock cannot change its expiry.
		return method_exists($lock, 'refresh') ? $lock->refresh() : $lock->release() && $lock->get();
	}
}
