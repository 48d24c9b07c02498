<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Upstream;

use RedisLock\Symfony\SemaphoreStore;
use RedisLock\Symfony\Tests\App\Kernel;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Semaphore\Exception\SemaphoreExpiredException;
use Symfony\Component\Semaphore\Key;
use Symfony\Component\Semaphore\PersistingStoreInterface;
use Symfony\Component\Semaphore\SemaphoreFactory;
use Symfony\Component\Semaphore\Tests\Store\AbstractStoreTestCase;

/** Symfony's own tests of semaphores, and what this store promises beyond that. */
final class SemaphoreStoreTest extends AbstractStoreTestCase
{
	protected function getStore(): PersistingStoreInterface
	{
		return new SemaphoreStore(Redis::shared()->client());
	}

	/** Symfony's own expects the answer of the script of its store in the message. */
	public function testPutOffExpirationWhenSaveHasNotBeenCalled(): void
	{
		$this->expectException(SemaphoreExpiredException::class);
		$this->getStore()->putOffExpiration(new Key(__METHOD__, 4, 2), 20);
	}

	public function testAnObjectOfTheComponent(): void
	{
		$factory = new SemaphoreFactory($this->getStore());
		$make = static fn () => $factory->createSemaphore('api', 2, ttlInSecond: 30.0);
		[$one, $two, $three] = [$make(), $make(), $make()];
		$this->assertSame([true, true, false], [$one->acquire(), $two->acquire(), $three->acquire()]);
		$this->assertSame([true, false], [$one->isAcquired(), $three->isAcquired()]);
		$one->refresh(60.0);
		unset($two);
		$this->assertTrue($three->acquire(), 'an object that is gone has given its permit back');
		$this->assertTrue(Redis::shared()->client()->lock('api')->synchronized(fn () => true), 'a lock of the same name is another one');
		Redis::shared()->command('FLUSHALL');
		$this->assertFalse($one->isAcquired());
	}

	/** framework.semaphore: redislock */
	public function testInAnApplication(): void
	{
		foreach ([
			'APP_FOLDER' => Folder::make('semaphore'),
			'APP_SETTINGS' => '{"messenger": false, "semaphore": "redislock"}',
			'REDISLOCK_DSN' => Redis::shared()->dsn,
			'PGHOST' => 'none',
		] as $name => $value) {
			putenv("$name=$value");
			$_ENV[$name] = $_SERVER[$name] = $value;
		}
		$kernel = new Kernel();
		$kernel->boot();
		$factory = $kernel->getContainer()->get('public_semaphore_factory');
		$this->assertTrue($factory->createSemaphore('app', 1)->acquire());
		$semaphore = $factory->createSemaphore('app', 1);
		$this->assertTrue($semaphore->acquire());
		$this->assertSame('1', Redis::shared()->command('EXISTS', 'redislock:app:semaphore'));
		$kernel->shutdown();
	}

	public function testTheWait(): void
	{
		$client = Redis::shared()->client();
		$holder = $client->semaphore('short:semaphore', 1, 0.5, autoRelease: false);
		$holder->acquire();
		$semaphore = (new SemaphoreFactory(new SemaphoreStore(static fn () => $client, 30.0)))->createSemaphore('short', 1);
		$this->assertTrue($semaphore->acquire(), 'it did not wait for the end of the lease');
	}
}
