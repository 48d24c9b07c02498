<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Exception;
use RedisLock\Laravel\Config\Settings;

/**
 * The stores that may have a unique job's lock. Its payload does not say which one uniqueVia() has chosen.
 *
 * @internal
 */
final class AnyStore
{
	/** @var array<string> the most likely first */
	private array $stores;

	/** @var array<string, Store|null> by name, so that clearing a queue does not connect again for each job */
	private array $built = [];

	public function __construct(private readonly bool $mayRetry = true)
	{
		$stores = array_map(strval(...), array_keys(Settings::stores('redislock')));
		$this->stores = array_unique([...array_intersect($stores, [config('cache.default')]), ...$stores]);
	}

	/** Releases a lock in whichever store has it. The owner token makes it safe to try the other stores. */
	public function release(string $name, string $owner, ?string $prefix): void
	{
		foreach ($this->stores as $index => $storeName) {
			try {
				$store = $this->built[$storeName] ??= app(LockStores::class)->peek($storeName);
				if ($store === null) {
					continue;
				}
				$store = clone $store;
				$store->setPrefix($prefix ?? $store->getPrefix());
				$isReleased = $this->mayRetry
					? $store->retry(afterWork: true)->releaseToken($store->client(), $name, $owner)
					: $store->client()->release($name, $owner);
				if ($isReleased) {
					return;
				}
			} catch (Exception $problem) {
				// Skip this store from now on. A queue must still be cleared, and without a timeout for each job.
				unset($this->stores[$index]);
				report($problem);
			}
		}
	}
}
