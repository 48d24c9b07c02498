<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Support;

use Closure;
use Illuminate\Cache\RedisStore;
use Illuminate\Support\Facades\Cache;
use RedisLock\Laravel\Cache\Store;
use Throwable;

/** Runs a scenario twice, on Laravel's Redis driver and on ours. Workers use the same driver as the test. */
abstract class ParityTestCase extends QueueTestCase
{
	protected string $cacheStore = 'redislock';

	protected bool $surviveTimeout = false;

	protected function environment(): array
	{
		return [
			'CACHE_STORE' => $this->cacheStore,
			'CACHE_PREFIX' => "$this->id:$this->cacheStore:",
			'TEST_QUEUE' => "$this->id-$this->cacheStore",
			'TEST_SURVIVE_TIMEOUT' => (string) $this->surviveTimeout,
		] + parent::environment();
	}

	/** The outcome is spelled out, so that a scenario which is broken on both drivers fails. */
	protected function assertBoth(mixed $outcome, Closure $scenario): void
	{
		$this->assertSame([$outcome, $outcome], $this->outcomes($scenario));
	}

	/** A difference is allowed only if the guide's table has a row for it. */
	protected function assertDiffers(string $row, mixed $laravel, mixed $ours, Closure $scenario): void
	{
		$this->assertSame([$laravel, $ours], $this->outcomes($scenario));
		$guide = file_get_contents(__DIR__ . '/../../../../docs/laravel/cache-driver.md');
		$this->assertTrue(str_contains($guide, "\n| $row"), "docs/laravel/cache-driver.md does not list: $row");
	}

	/** The result, or the short name of the exception. */
	protected static function attempt(Closure $code): mixed
	{
		return rescue($code, static fn (Throwable $problem) => class_basename($problem), false);
	}

	/** The lease in whole days; null if the lock never expires. */
	protected function days(string $name): ?int
	{
		$ttl = $this->redis()->ttl($this->key("$this->cacheStore:$name"));
		$this->assertNotSame(-2, $ttl, "$name is free");
		return $ttl === -1 ? null : (int) round($ttl / 86400);
	}

	protected static function enter(mixed $cache, ?Closure $work = null, int $limit = 1): mixed
	{
		return $cache->funnel('api')->limit($limit)->block(0)->then($work ?? fn () => 'in', fn () => 'full');
	}

	private function outcomes(Closure $scenario): array
	{
		$outcomes = [];
		foreach (['stock' => RedisStore::class, 'redislock' => Store::class] as $this->cacheStore => $class) {
			$this->app->make('db')->disconnect();
			$this->refreshApplication();
			$this->assertSame($class, Cache::getStore()::class);
			$app = $this->app;
			$outcomes[] = class_exists(\Laravel\Octane\Worker::class)
				? (new OctaneRequests($app))->afterAnotherTenant(function () use ($scenario) {
					$this->app = app();
					return $scenario();
				})
				: $scenario();
			$this->app = $app;
			$this->redis(3)->del("$this->id:said");
		}
		return $outcomes;
	}
}
