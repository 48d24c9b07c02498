<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Routing;

use LogicException;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Writes\ConnectionName;
use RedisLock\Laravel\Writes\Databases;

/**
 * Remembers what a route's lock fences and where it is stored, in order to notice a later switch of tenants.
 *
 * The route throws if middleware under its lock changes the cache prefix or a Redis setting, or makes an unfenced
 * connection the default. A middleware that switches to another fenced connection, or within one, can stay under the
 * lock.
 *
 * @internal
 */
final class TenantSettings
{
	private readonly string $defaultConnection;

	/** @var list<string> */
	private readonly array $fencedConnections;

	/** @var list<mixed> */
	private readonly array $store;

	public function __construct()
	{
		$this->defaultConnection = ConnectionName::base((string) config('database.default'));
		$this->fencedConnections = Databases::names();
		$this->store = self::describeStore();
	}

	/** Throws if the controller's writes would not be fenced, or if its tenant's jobs take another lock. */
	public function confirm(string $label): void
	{
		$now = new self();
		$isFenced = $now->fencedConnections === $this->fencedConnections
			&& in_array($now->defaultConnection, [$this->defaultConnection, ...$this->fencedConnections], true);
		if (!$isFenced || $now->store !== $this->store) {
			$what = $isFenced ? 'the settings of the cache or of Redis' : 'the default database connection';
			throw new LogicException("Middleware has switched $what under the lock of $label, which would not protect "
				. 'the controller. ' . Placement::howToRunEarlier());
		}
	}

	/** @return list<mixed> */
	private static function describeStore(): array
	{
		$stores = new LockStores(app());
		$store = $stores->find(null);
		$servers = $store instanceof Store ? $store->clientArguments()[0] : '';
		$name = config('redislock.store') ?: config('cache.default');
		return [
			$stores->prefix(),
			// Ignore the login and the options, which can change when Laravel opens its own connection.
			preg_replace('~[^/]*@|[?&](?!db=)[^&]*~', '', $servers),
			// Compare the settings too. Our lock has already created the cache store and the Redis manager, which
			// ignore later changes of their settings. Such a change would have worked without the lock, but now the
			// tenants would share one cache.
			(array) config("cache.stores.$name") + ['prefix' => config('cache.prefix')],
			config('database.redis'),
		];
	}
}
