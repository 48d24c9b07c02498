<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Cache;

use Illuminate\Support\Facades\Cache;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Doctor\CacheCheck;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;

/** A cache entry with the name of a lock looks like the lock of a dead holder. */
final class CacheEntryTest extends ApplicationTestCase
{
	public function testDoctorNamesTheCause(): void
	{
		$this->assertFalse($this->acquiresBesideAnEntry(lockConnection: 'cache'));
		$this->assertStringContainsString(
			'a cache entry can also block the lock of the same name',
			$this->hints()['cache-shares-database'],
		);
	}

	public function testItsRemedyFreesTheLock(): void
	{
		$this->assertTrue($this->acquiresBesideAnEntry(lockConnection: 'default'));
		$this->assertSame([], $this->hints());
	}

	public function testItsRemedyLeavesAHeldLockWhereItIs(): void
	{
		config(['cache.stores' => ['redislock' => ['driver' => 'redislock', 'connection' => 'default']]]);
		Cache::forgetDriver('redislock');
		$held = Cache::store('redislock')->lock('import', 600);
		$this->assertTrue($held->get());
		$remedy = CacheCheck::findings($this->app->make(LockStores::class))[0]->remedy;
		$this->assertSame(1, preg_match('/lock_connection of "redislock" to "(\w+)"/', $remedy, $advised));
		$this->assertTrue($this->acquiresBesideAnEntry(lockConnection: $advised[1]));
		$this->assertFalse(Cache::store('redislock')->lock('import', 600)->get());
		$this->assertSame([], $this->hints());
	}

	private function acquiresBesideAnEntry(string $lockConnection): bool
	{
		$store = ['driver' => 'redislock', 'connection' => 'cache', 'lock_connection' => $lockConnection];
		config(['cache.stores' => ['redislock' => $store]]);
		Cache::forgetDriver('redislock');
		Cache::store('redislock')->put('wallet:7', 'a page', 600);
		return Cache::store('redislock')->lock('wallet:7', 600)->get(static fn (): bool => true);
	}

	/** @return array<string, string> */
	private function hints(): array
	{
		return array_column(CacheCheck::findings($this->app->make(LockStores::class)), 'what', 'id');
	}
}
