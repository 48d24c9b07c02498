<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Cache;

use Illuminate\Cache\CacheLock;
use Illuminate\Cache\FileStore;
use Illuminate\Filesystem\Filesystem;
use RedisLock\Laravel\Cache\LocalFence;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;

/** Laravel's base class of locks has a refresh() method that only throws, or none at all in older versions. */
final class LocalRefreshTest extends ApplicationTestCase
{
	public function testALockThatCannotBeRefreshedIsAcquiredAgain(): void
	{
		$store = new class (new Filesystem(), "{$_SERVER['TEST_WORK']}/$this->id.cache") extends FileStore {
			public function lock($name, $seconds = 0, $owner = null): CacheLock
			{
				return new CacheLock($this, $name, $seconds, $owner);
			}
		};
		$lock = new LocalFence($store, 'a', 600);
		$this->assertNotNull($lock->acquire());
		$this->assertTrue($lock->renew(6000));
		$this->assertGreaterThan(600, $lock->remaining());
		$this->assertFalse($store->lock('a', 600)->get());
		$this->assertTrue($lock->release());
	}
}
