<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use Illuminate\Support\Facades\Cache;
use LogicException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\OctaneRequests;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use Symfony\Component\HttpKernel\Exception\HttpException;

#[Group('octane')]
final class RunInOctaneTest extends RunTestCase
{
	public function testTheNextRequestSeesNoLockOrFence(): void
	{
		$this->useDatabase('mysql');
		$octane = new OctaneRequests($this->app);
		$run = static fn ($work): mixed => $octane->send(static fn (): mixed => self::fenced($work));
		$this->assertSame(1, $run(self::add(...)));
		$this->assertThrows(fn () => $run($this->addTooLate(...)), LostException::class);
		$this->assertSame(12, $octane->send(self::add(...)));
		$this->assertThrows(static fn () => $run(static fn () => abort(403)), HttpException::class);
		$this->assertTrue($octane->send(static fn () => Cache::lock('counter:1', 5)->get(static fn (): bool => true)));
		$this->assertSame(13, $run(self::add(...)));
	}

	#[TestWith(['redislock'])]
	#[TestWith(['stock'])]
	public function testAStoreOfTheirOwnFollowsEachRequestsTenantAndASharedOneIsRefused(string $store): void
	{
		$this->useDatabase('sqlite');
		config(['cache.default' => 'array', 'redislock.store' => $store]);
		$octane = new OctaneRequests($this->app);
		$lock = fn (string $tenant, bool $usesStore = false) => $octane->send(function () use ($tenant, $usesStore) {
			if ($tenant !== '') {
				config(['cache.prefix' => "$this->id:$tenant"]);
			}
			if ($usesStore) {
				Cache::store(config('redislock.store'));
			}
			return Fenced::writes('a')->run(fn () => $this->redis()->exists($this->key("{$tenant}a")));
		});
		$this->assertSame([1, 1, 1, 1], array_map($lock, ['one:', 'two:', '', 'one:']));

		Cache::forgetDriver($store);
		$this->assertSame(1, $lock('one:', usesStore: true));
		foreach (['two:', ''] as $tenant) {
			$this->assertThrows(static fn () => $lock($tenant), LogicException::class, 'a store of their own');
		}
	}
}
