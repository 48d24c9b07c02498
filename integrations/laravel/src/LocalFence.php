<?php
declare(strict_types=1);

namespace RedisLock\Laravel;

use Illuminate\Cache\ArrayStore as BaseArrayStore;
use Illuminate\Contracts\Cache\LockProvider;
use Illuminate\Contracts\Cache\Store as CacheStore;

/**
 * What Fenced has in the tests of an application whose cache store is "array", as Laravel sets it there: a lock and a
 * fence of this process alone. In the environment "local" it has the lock of one of Laravel's own stores.
 *
 * @internal
 */
final class LocalFence
{
	/** @var list<ArrayLock|StockLock> one for each job that may run at the same time */
	private readonly array $locks;

	private ArrayLock|StockLock|null $lock = null;

	/** Several jobs can hold it at the same time, as a Semaphore. */
	public readonly bool $isShared;

	/** @param int|null $fence the one that it has; null: a new one, each time that it is acquired */
	public function __construct(public readonly LockProvider&CacheStore $store, string $name, float $lease, ?int $limit = null, private readonly ?int $fence = null)
	{
		$this->isShared = $limit !== null;
		$names = $limit === null ? [$name] : array_map(static fn (int $number) => "$name:$number", range(1, $limit));
		$this->locks = array_map(static fn (string $name) => $store instanceof ArrayStore
			? $store->lock($name, (int) ceil($lease))
			: new StockLock($store, $name, (int) ceil($lease)), $names);
	}

	/** On the array store it never waits: nobody else is there who could release the lock. */
	public function acquire(float $wait = 0.0): ?int
	{
		for ($end = hrtime(true) + $wait * 1e9;; usleep(50_000)) {
			foreach ($this->locks as $lock) {
				if ($lock->acquire()) {
					$this->lock = $lock;
					return $this->fence();
				}
			}
			if ($this->store instanceof BaseArrayStore || hrtime(true) >= $end) {
				return null;
			}
		}
	}

	public function isInTest(): bool
	{
		return $this->store instanceof ArrayStore;
	}

	public function release(bool $confirm = true, float $minHold = 0.0): bool
	{
		return (bool) $this->lock?->releaseAfter($minHold);
	}

	public function renew(?float $seconds = null): bool
	{
		return (bool) $this->lock?->refresh($seconds);
	}

	public function isHeld(): bool
	{
		return $this->remaining() > 0;
	}

	public function remaining(): float
	{
		return $this->lock?->remaining() ?? 0.0;
	}

	public function fence(): ?int
	{
		return $this->fence ?? $this->lock?->fence();
	}
}
