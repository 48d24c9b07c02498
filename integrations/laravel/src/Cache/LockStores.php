<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Cache\ArrayStore as BaseArrayStore;
use Illuminate\Cache\CacheManager;
use Illuminate\Cache\DatabaseStore;
use Illuminate\Cache\FileStore;
use Illuminate\Cache\RedisStore;
use Illuminate\Contracts\Cache\Factory;
use Illuminate\Contracts\Cache\Store as CacheStore;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Contracts\Redis\Factory as RedisFactory;
use InvalidArgumentException;
use LogicException;
use RedisLock\Common\Support\Printable;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Config\LockConnection;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Unique\UniqueJobs;

/**
 * Makes and finds the cache stores whose driver is "redislock".
 *
 * @internal
 */
final class LockStores
{
	public function __construct(private readonly Application $app)
	{
	}

	/** @param array<string, mixed> $config one of cache.stores in config/cache.php */
	public function make(array $config, ?RedisFactory $redis = null): Store
	{
		$settings = $this->app->make('config');
		$connection = $config['connection'] ?? 'default';
		$store = new Store(
			$redis ?? $this->app->make('redis'),
			$config['prefix'] ?? $settings->get('cache.prefix') ?? '',
			$connection,
			$settings->get('cache.serializable_classes'),
		);
		$store->setLockConnection($config['lock_connection'] ?? $connection);
		$store->setLocks(
			new LockConnection($this->app, Settings::name($config['lock_connection'] ?? $connection), ($config['servers'] ?? null) ?: null, $store->getRedis()),
			$config['forever'] ?? null,
			$this->app->make(UniqueJobs::class),
			$this->app->make(LiveLocks::class),
			self::confirmRelease($config['confirm_release'] ?? $settings->get('redislock.confirm_release') ?? true),
			in_array('failover', array_column((array) $settings->get('cache.stores'), 'driver'), true),
			TaskLease::isOn(),
		);
		return $store;
	}

	/**
	 * @param string|null $name a cache store; null: the one of the setting redislock.store, or the default one
	 * @throws LogicException if its driver is neither "redislock" nor "redis"
	 */
	public function get(?string $name = null): Store
	{
		$store = $this->find($name);
		return $store instanceof Store ? $store : throw $this->wrongStore($name);
	}

	/** @param string|null $name a cache store, as in get() */
	public function fenced(?string $name, string $lock, float $lease): GuardedMutex|LocalFence
	{
		return $this->lockAndStore($this->find($name), $name, $lock, $lease, 0.0, null, null)[0];
	}

	/**
	 * @internal
	 * @param CacheStore $store the result of find($name)
	 * @param int|null $limit how many may hold it at the same time; null: a lock
	 * @return array{GuardedMutex, Store}|array{LocalFence, null}
	 */
	public function lockAndStore(CacheStore $store, ?string $name, string $lock, float $lease, float $renewFor, ?int $limit, ?string $label): array
	{
		if ($store instanceof ArrayStore && Environment::isTest()) {
			return [new LocalFence($store, $lock, max($lease, $renewFor), $limit), null];
		}
		if (!$store instanceof Store) {
			throw $this->wrongStore($name);
		}
		$client = $store->client();
		$mutex = $limit === null
			? $client->lock($lock, $lease, renewFor: $renewFor, label: $label)
			: $store->semaphore($lock, $limit, $lease, $renewFor, $label);
		return [$mutex, $store];
	}

	/** @internal The store of Laravel's that Fenced uses in the environment "local", if it is one that needs no server. */
	public function local(CacheStore $store): BaseArrayStore|FileStore|DatabaseStore|null
	{
		$needsNoServer = $store instanceof BaseArrayStore || $store instanceof FileStore || $store instanceof DatabaseStore;
		return $needsNoServer && $this->app->environment() === 'local' ? $store : null;
	}

	/** @internal The prefix in the fence table that a job on the default store would have. It does not ask Redis. */
	public function prefix(): string
	{
		$store = $this->find(null);
		return $store instanceof Store ? $store->lockPrefix() : (string) ($store->getPrefix() ?: config('cache.prefix'));
	}

	/** @internal Like get(), but it returns the store whatever its driver is. */
	public function find(?string $name): CacheStore
	{
		$config = $this->app->make('config');
		$cache = $this->app->make(Factory::class);
		// Each job passes here. Keys with a dot are slow, and so is the manager's own look-up of its default.
		$name ??= ($config->get('redislock')['store'] ?? null) ?: null;
		$name ??= $cache::class === CacheManager::class ? $config->get('cache')['default'] ?? null : null;
		$store = $cache->store($name)->getStore();
		// With fence_by_prefix, Once::run() has stored its IDs under a shorter prefix than our store would use.
		if ($store::class !== RedisStore::class || Settings::isOn('fence_by_prefix')) {
			return $store;
		}
		$this->app->singletonIf(StockStores::class);
		return $this->app->make(StockStores::class)->beside($store, $this->make(...));
	}

	private function wrongStore(?string $name): LogicException
	{
		$config = $this->app->make('config');
		$name ??= $config->get('redislock.store') ?: null;
		$problem = sprintf('The cache store "%s" cannot create this lock because its driver is not "redislock". ', Printable::text((string) ($name ?? $config->get('cache.default'))));
		if ($this->find($name)::class === RedisStore::class) {
			return new LogicException($problem . 'The setting redislock.fence_by_prefix needs that driver, so set it in '
				. 'config/cache.php. Once::run() then no longer finds its earlier IDs, so follow '
				. 'docs/fenced-writes.md#tenants-that-share-a-database.');
		}
		$able = array_keys(Settings::stores('redislock') ?: Settings::stores('redis'));
		if ($able === []) {
			return new LogicException($problem . 'In config/cache.php, add a store with the driver "redislock" or "redis", and use that store.');
		}
		return new LogicException($problem . match (true) {
			$name !== null => 'Use one of these stores: ' . implode(', ', $able),
			Environment::isTest() => "In a test, bind RedisLock\\MutexFactory to a RedisLock\\Testing\\FakeClient, or set CACHE_STORE=$able[0] in phpunit.xml.",
			default => "Set CACHE_STORE=$able[0] in .env, or REDISLOCK_STORE=$able[0] if you want to keep your "
				. 'current cache store. In a running application, follow docs/laravel-reference.md#moving-the-locks '
				. 'to change CACHE_STORE.',
		});
	}

	private static function confirmRelease(mixed $value): bool
	{
		return ($value === '' ? null : filter_var($value, FILTER_VALIDATE_BOOL, FILTER_NULL_ON_FAILURE)) ?? throw new InvalidArgumentException(
			'The setting redislock.confirm_release must be true or false, not ' . json_encode($value, JSON_PARTIAL_OUTPUT_ON_ERROR),
		);
	}
}
