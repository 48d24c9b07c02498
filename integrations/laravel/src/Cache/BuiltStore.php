<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Cache\RedisStore;
use Illuminate\Contracts\Cache\Store as CacheStore;
use WeakReference;

/**
 * A cache store that was built with a tenant's prefix, perhaps only because that tenant was the first to use it.
 *
 * @internal
 */
final class BuiltStore
{
	/** @var WeakReference<CacheStore> weak, because the store leads back to the repository, which is our key in a map */
	private readonly WeakReference $store;

	private bool $hasChanged = false;

	public function __construct(CacheStore $store, private readonly string $prefix)
	{
		$this->store = WeakReference::create($store);
	}

	/** Whether the repository's present store is still as it was built, and so neither from setStore() nor changed. */
	public function isAsBuilt(RedisStore $present): bool
	{
		$isAsBuilt = $present === $this->store->get() && $present->getPrefix() === $this->prefix;
		if (!$isAsBuilt) {
			$this->hasChanged = true;
		}
		return $isAsBuilt;
	}

	/** Laravel's own driver hides a setPrefix() that brings the first prefix back, unless a lock came in between. */
	public function isChosen(): bool
	{
		$store = $this->store->get();
		return $this->hasChanged || ($store instanceof Store && $store->hasChosenPrefix);
	}
}
