<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Cache;

use BadMethodCallException;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Str;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;

/** Unusual calls that Laravel's own driver takes. */
final class LockArgumentsTest extends ApplicationTestCase
{
	/** Only Laravel's lock for phpredis has a type that refuses it. */
	public function testALeaseOfNullIsThatOfZero(): void
	{
		$this->useClient('predis');
		foreach (['stock', 'redislock'] as $store) {
			$lock = Cache::store($store)->lock($store, null);
			$seen = [$lock->get(), Cache::store($store)->lock($store, null)->get(), $lock->release(), $lock->get()];
			$this->assertSame([true, false, true, true], $seen, $store);
		}
		$this->assertEqualsWithDelta(86400, $this->redis()->ttl($this->key('redislock')), 300);
	}

	#[DataProvider('clients')]
	public function testAnOwnerThatIsNoString(string $client): void
	{
		$this->useClient($client);
		$answers = [];
		foreach (['stock', 'redislock'] as $store) {
			$lock = Cache::store($store)->lock($store, 60, 42);
			$ask = fn () => array_map($lock->isOwnedBy(...), [42, '42', 4.2, true, null, [], Str::of('42')]);
			$answers[$store] = [$ask(), $lock->get(), $ask()];
		}
		$this->assertSame($answers['stock'], $answers['redislock']);
	}

	public function testAStoreWithServersRefusesToFlushLocks(): void
	{
		$this->redis()->set($this->key('data'), 'of the application');
		try {
			$this->storeWithServers()->flushLocks();
			$this->fail('it claims to have flushed them');
		} catch (BadMethodCallException $refusal) {
			$this->assertStringContainsString('`servers`', $refusal->getMessage());
		}
		$this->assertSame(1, $this->redis()->exists($this->key('data')));
	}

	#[Group('since-13')]
	public function testCacheClearWithLocks(): void
	{
		$this->assertTrue($this->storeWithServers()->lock('own', 60)->get());
		$this->assertSame(1, Artisan::call('cache:clear', ['store' => 'own', '--locks' => true]));
		$this->assertStringContainsString('does not support clearing locks', Artisan::output());

		config(['cache.stores.apart' => ['driver' => 'redislock', 'lock_connection' => 'queue']]);
		$this->assertTrue(Cache::store('apart')->lock('a', 60)->get());
		$this->assertSame(0, Artisan::call('cache:clear', ['store' => 'apart', '--locks' => true]));
		$this->assertTrue(Cache::store('apart')->lock('a', 60)->get());
	}

	private function storeWithServers(): object
	{
		$servers = (clone $this->store())->setLockConnection('queue')->clientArguments()[0];
		config(['cache.stores.own' => ['servers' => $servers] + config('cache.stores.redislock')]);
		return $this->store('own');
	}
}
