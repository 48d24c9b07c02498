<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Locks;

use DateTimeImmutable;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\Lock;
use Symfony\Component\Scheduler\Generator\Checkpoint;

/** The extension releases a lock with autoRelease when its object goes. That must end no other hold of the same Key. */
final class AutoReleaseTest extends TestCase
{
	private Client $client;
	private LockStore $store;
	private LockFactory $factory;

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
		// Its calls share a connection, so a release without an answer comes before the next question.
		$this->client = new Client(str_replace('redislock+', '', Redis::shared()->dsn), '');
		$this->store = new LockStore($this->client, taskLease: 60.0);
		$this->factory = new LockFactory($this->store);
	}

	public function testAKeyThatIsUsedAgainWithoutAutoReleaseKeepsItsLock(): void
	{
		$takers = [
			'store' => fn (Key $key) => $this->store->save($key),
			'lock' => fn (Key $key) => (new Lock($key, $this->store, 300, false))->acquire(),
		];
		foreach ($takers as $name => $take) {
			$earlier = $this->factory->createLockFromKey($key = new Key($name));
			($blocker = $this->factory->createLock($name))->acquire();
			$this->assertFalse($earlier->acquire());
			$blocker->release();
			$take($key);
			unset($earlier, $key);
			$this->assertTrue($this->client->inspect($name)['held'], $name);
		}
	}

	#[Group('scheduler')]
	public function testTheSchedulerTakesOverAHeldLockWithoutAGap(): void
	{
		$this->assertTrue(($lock = $this->factory->createLock('schedule'))->acquire());
		$token = $this->client->inspect('schedule')['token'];
		$this->assertTrue((new Checkpoint('schedule', $lock))->acquire(new DateTimeImmutable()));
		$this->assertSame($token, $this->client->inspect('schedule')['token']);
	}
}
