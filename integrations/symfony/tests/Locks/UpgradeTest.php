<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Locks;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\SemaphoreStore;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\LockFactory as SymfonyLockFactory;
use Symfony\Component\Lock\Store\RedisStore;
use Symfony\Component\Semaphore\SemaphoreFactory;
use Symfony\Component\Semaphore\Store\RedisStore as RedisSemaphoreStore;

/** An application that comes from Symfony's stores. */
final class UpgradeTest extends TestCase
{
	private ?App $app = null;

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	protected function tearDown(): void
	{
		$this->app?->stop();
	}

	private function migratingApp(): App
	{
		$previous = array_fill_keys(['lock', 'semaphore'], Redis::shared()->symfonyDsn());
		$settings = ['semaphore' => 'redislock', 'redislock' => ['migrate_from' => $previous]];
		return $this->app = new App(Redis::shared(), $settings);
	}

	public function testLocksDuringBothDeployments(): void
	{
		$wired = $this->migratingApp()->wired;
		$old = new SymfonyLockFactory(new RedisStore(Redis::shared()->predis()));
		$new = new LockFactory($wired->store);
		foreach ([$wired->locks, $wired->fencing] as $both) {
			foreach ([[$old, $both], [$both, $old], [$new, $both], [$both, $new]] as [$first, $second]) {
				Redis::shared()->command('FLUSHALL');
				$this->assertTrue($first->createLockFromKey($key = new Key('a'), 60.0, false)->acquire());
				$this->assertFalse($second->createLock('a')->acquire());
				$this->assertFalse($second->createLock('a')->acquireRead());
				$this->assertFalse($both->createLock('a')->acquireWithin(0.01));
				$handed = $both->createLockFromKey(unserialize(serialize($key)));
				$handed->refresh();
				$this->assertTrue($handed->isAcquired());
				$handed->release();

				$readers = [$first->createLock('a'), $second->createLock('a')];
				$this->assertSame([true, true], [$readers[0]->acquireRead(), $readers[1]->acquireRead()]);
				$this->assertSame([false, true], [$readers[1]->acquire(), $readers[1]->isAcquired()]);
				$this->assertTrue($both->createLock('a')->acquireRead());
			}
		}
	}

	public function testSemaphoresDuringBothDeployments(): void
	{
		$both = $this->migratingApp()->service('public_semaphore_factory');
		$stores = [new RedisSemaphoreStore(Redis::shared()->predis()), new SemaphoreStore($this->app->wired->client)];
		foreach ($stores as $store) {
			$other = new SemaphoreFactory($store);
			$all = array_map(fn ($factory) => $factory->createSemaphore('a', 2), [$other, $both, $other, $both, $both]);
			$this->assertSame([true, true, false, false, false], array_map(fn ($one) => $one->acquire(), $all));
			$all[0]->release();
			$this->assertTrue($both->createSemaphore('a', 2)->acquire(), 'a refused caller kept a permit');
		}
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testTheUnconfirmedReleaseIsAnOption($inDsn): void
	{
		$redis = Redis::shared();
		$config = $inDsn ? ['lock' => "$redis->dsn?confirm_release=0"] : ['redislock' => ['confirm_release' => false]];
		$this->app = new App($redis, $config);
		$lock = $this->app->wired->locks->createLock('a');
		$lock->acquire();
		$redis->command('CLIENT', 'PAUSE', '60000', 'WRITE');
		try {
			$lock->release();
			$this->assertSame('1', $redis->command('EXISTS', 'redislock:a'));
		} finally {
			$redis->command('CLIENT', 'UNPAUSE');
		}
		$this->assertTrue($lock->acquireWithin(60.0));
	}
}
