<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival\NoLock;

use Closure;
use Illuminate\Cache\ArrayStore;
use Illuminate\Cache\CacheManager;
use Illuminate\Cache\RedisStore;
use Illuminate\Contracts\Cache\Repository;
use Illuminate\Contracts\Foundation\Application;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\RateLimiter;
use RedisLock\Laravel\Tests\NoRival\Order;

/** The steps that use the cache stores, or switch them as packages for tenancy do. */
final class CacheSteps
{
	public const NAMES = [
		'use each store', 'cache each line', 'cache with tags', 'flush a store', 'build a store', 'limit a rate',
		'set the prefix of a store', 'replace the redis driver', 'replace the array driver',
	];

	/** These run further steps for a tenant. */
	public const BLOCKS = [
		'switch the prefix', 'switch the prefix of all stores', 'switch the manager', 'switch to a subclass',
	];

	/** NoLockTest has their settings. */
	private const STORES = ['main', 'stock', 'prefixed', 'silent', 'array', 'own', 'database'];

	/** Adds the application's own driver, which chooses its own prefix. */
	public function addDriver(CacheManager $cache, string $name): void
	{
		// Laravel binds the closure to its CacheManager, so it must not be static.
		$cache->extend($name, function (Application $app, array $config) use ($cache, $name): Repository {
			// The control's main store has Laravel's driver in the place of ours.
			if (($config['store'] ?? null) === 'main') {
				return (new CacheManager($app))->build($config);
			}
			$store = $name === 'array'
				? new ArrayStore(serializesValues: true)
				: new RedisStore($app['redis'], 'own:' . config('cache.prefix'), 'cache');
			return $cache->repository($store, $config);
		});
	}

	public function perform(string $name, Order $order, string $place, ?Closure $work = null): mixed
	{
		$store = self::STORES[crc32($place . $order->cents) % count(self::STORES)];
		$result = match ($name) {
			'use each store' => array_map(static fn ($one) => self::use(Cache::store($one), $place), self::STORES),
			'cache each line' => $order->lines
				->map(static fn ($line) => Cache::remember("line:$line->id", 600, static fn () => $line->sku)),
			'cache with tags' => self::tag(Cache::store(), $place),
			'flush a store' => Cache::store($store)->flush(),
			'build a store' => self::use(Cache::build(['driver' => 'redis', 'connection' => 'cache']), $place),
			'limit a rate' => RateLimiter::attempt('mail', 1, static fn () => 'sent', 600),
			'set the prefix of a store' => Cache::store('stock')->setPrefix("chosen$place:"),
			'replace the redis driver' => $this->replaceDriver('redis'),
			'replace the array driver' => $this->replaceDriver('array'),
			'switch the prefix' => self::forTenant($place, $work, static fn () => Cache::forgetDriver()),
			'switch the prefix of all stores' =>
				self::forTenant($place, $work, static fn () => Cache::forgetDriver(self::STORES)),
			'switch the manager' => self::forTenant($place, $work, self::forgetManager(...)),
			'switch to a subclass' => self::forTenant($place, $work, $this->subclassManager(...)),
		};
		// Only some stores are in use, so a later step still builds the others.
		return [$result, self::use(Cache::store(), $place), self::use(Cache::store($store), $place)];
	}

	private static function use(Repository $cache, string $place): array
	{
		return [
			$cache->getPrefix(),
			$cache->getName(),
			$cache->add('count', 1, 600),
			$cache->increment('count', 5),
			$cache->decrement('count'),
			$cache->pull('last'),
			$cache->putMany(['last' => $place, 'list' => [$place, 1.5]], 600),
			$cache->forever($place, true),
			$cache->many(['count', 'list', 'missing']),
		];
	}

	private static function tag(Repository $cache, string $place): array
	{
		return [
			$cache->tags(['orders', 'lines'])->get('sum'),
			$cache->tags(['orders', 'lines'])->put('sum', $place, 600),
			$cache->tags('orders')->increment('count'),
			$cache->tags('orders')->put('name', $place),
			$cache->tags('lines')->flush(),
		];
	}

	private function replaceDriver(string $name): void
	{
		$this->addDriver(app('cache'), $name);
		Cache::forgetDriver(self::STORES);
	}

	private static function forTenant(string $tenant, Closure $work, Closure $rebuild): void
	{
		$central = config('cache.prefix');
		config(['cache.prefix' => "tenant$tenant:"]);
		$rebuild();
		try {
			$work();
		} finally {
			config(['cache.prefix' => $central]);
			$rebuild();
		}
	}

	private static function forgetManager(): void
	{
		app()->forgetInstance('cache');
		app()->forgetInstance('cache.store');
		Cache::clearResolvedInstance('cache');
	}

	private function subclassManager(): void
	{
		app()->extend('cache', function (CacheManager $_, $app): CacheManager {
			$cache = new class ($app) extends CacheManager {
			};
			$this->addDriver($cache, 'own');
			return $cache;
		});
		Cache::clearResolvedInstance('cache');
	}
}
