<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Cache\RedisStore;
use Illuminate\Contracts\Foundation\Application;
use ReflectionProperty;
use WeakMap;

/**
 * Gives Fenced our store for one that has Laravel's own "redis" driver, with the same connection and keys.
 *
 * @internal
 */
final class StockStores
{
	/** @var WeakMap<RedisStore, array{array<string, mixed>, Store}> our store, and the settings that it was made from */
	private WeakMap $stores;

	public function __construct()
	{
		$this->stores = new WeakMap();
	}

	/** It follows the prefix and the connections, which a tenancy package changes on the existing store. */
	public function beside(RedisStore $store, Application $app): Store
	{
		$config = [
			'connection' => (new ReflectionProperty(RedisStore::class, 'connection'))->getValue($store),
			'lock_connection' => (new ReflectionProperty(RedisStore::class, 'lockConnection'))->getValue($store),
			'prefix' => $store->getPrefix(),
		];
		$known = $this->stores[$store] ?? null;
		if ($known === null || $known[0] !== $config) {
			$known = $this->stores[$store] = [$config, new Store($app, $store->getRedis(), $config)];
		}
		return $known[1];
	}
}
