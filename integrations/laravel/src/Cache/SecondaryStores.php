<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Closure;
use Illuminate\Cache\CacheManager;
use Illuminate\Cache\RedisStore;
use Illuminate\Contracts\Cache\Store as CacheStore;
use WeakMap;

/**
 * Lets the locks of a store other than the default one follow cache.prefix. A switch of tenants often rebuilds only the
 * default store, so the others keep the prefix of each worker's first tenant.
 *
 * Only the locks move, in a copy of the store. Changing the store itself would move the application's cache entries.
 *
 * @internal
 */
final class SecondaryStores
{
	/** @var WeakMap<RedisStore, string|false> the prefix that each took from its setting. False: somebody chose it */
	private WeakMap $inherited;

	/** @var array<string, mixed>|null config/cache.php after the providers have booted */
	private ?array $booted = null;

	public function __construct()
	{
		$this->inherited = new WeakMap();
	}

	/** @param array<string, mixed> $settings config/cache.php */
	public function booted(array $settings): void
	{
		$this->booted = $settings;
	}

	/**
	 * @param array<string, mixed> $settings config/cache.php as it is now
	 * @param Closure(CacheStore): CacheStore $forLocks returns our store for one that has Laravel's own driver
	 */
	public function find(CacheManager $cache, string $name, array $settings, Closure $forLocks): CacheStore
	{
		$prefix = self::prefix($settings, $name);
		$isSwitched = $prefix !== self::prefix($this->booted ?? $settings, $name);
		// A store that the application has built before any switch is meant for all tenants. A copy of the manager
		// only returns the same object if that store exists already.
		$isShared = !$isSwitched && (clone $cache)->store($name) === $cache->store($name);
		$original = $cache->store($name)->getStore();
		$store = $forLocks($original);
		if (!$original instanceof RedisStore || !$store instanceof RedisStore) {
			return $store;
		}
		$actual = $original->getPrefix();
		$this->inherited[$original] ??= !$isShared && $actual === $prefix ? $prefix : false;
		if ($actual === $prefix) {
			return $store;
		}
		if ($actual === $this->inherited[$original]) {
			$store = clone $store;
			$store->setPrefix($prefix);
			return $store;
		}
		// The application has either called setPrefix(), or has built the store for an earlier tenant. In that case,
		// another worker has another prefix for the current tenant, so the fence table must treat the two as rivals.
		return $isSwitched && $store instanceof Store ? $store->withoutTenant() : $store;
	}

	/** @param array<string, mixed> $settings */
	private static function prefix(array $settings, string $name): string
	{
		return (string) ($settings['stores'][$name]['prefix'] ?? $settings['prefix'] ?? '');
	}
}
