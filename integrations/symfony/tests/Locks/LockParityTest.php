<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Locks;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\MigratingLockStore;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Clock\MockClock;
use Symfony\Component\Console\Command\LockableTrait;
use Symfony\Component\Lock\Exception\LockAcquiringException;
use Symfony\Component\Lock\Exception\LockConflictedException;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\LockFactory as SymfonyLockFactory;
use Symfony\Component\Lock\Store\RedisStore;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\DeduplicateMiddleware;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\RateLimiter\RateLimiterFactory;
use Symfony\Component\RateLimiter\Storage\InMemoryStorage;
use Symfony\Component\Scheduler\Generator\MessageGenerator;
use Symfony\Component\Scheduler\RecurringMessage;
use Symfony\Component\Scheduler\Schedule;

/** Every caller of a lock in Symfony must see the same outcomes on Symfony's RedisStore and on our stores. */
final class LockParityTest extends TestCase
{
	public static function stores(): iterable
	{
		$theirs = fn (Redis $redis) => new RedisStore($redis->predis());
		$ours = fn (Redis $redis) => new LockStore($redis->client(timeout: 30.0));
		yield 'RedisStore' => [fn ($redis) => new SymfonyLockFactory($theirs($redis))];
		yield 'redislock' => [fn ($redis) => new LockFactory($ours($redis))];
		yield 'migrating' => [fn ($redis) => new LockFactory(new MigratingLockStore($ours($redis), $theirs($redis)))];
	}

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	#[DataProvider('stores')]
	public function testOwnership($factory): void
	{
		$locks = $factory(Redis::shared());
		foreach (['a', '', 'a}b', "\0\xff", str_repeat('n', 2000)] as $name) {
			foreach ([null, 0.0, 60.0, 365 * 86400.0] as $ttl) {
				[$one, $two] = [$locks->createLock($name, $ttl), $locks->createLock($name, $ttl)];
				$this->assertSame([true, true, false], [$one->acquire(), $one->acquire(), $two->acquire()]);
				$two->release();
				$this->assertSame([true, false, false], [$one->isAcquired(), $two->isAcquired(), $one->isExpired()]);
				unset($one);
				$this->assertTrue($two->acquire());
				$two->release();
			}
		}
	}

	#[DataProvider('stores')]
	public function testExpiry($factory): void
	{
		$locks = $factory(Redis::shared());
		[$one, $two] = [$locks->createLock('a', 1.5), $locks->createLock('a')];
		$this->assertSame([true, true], [$one->acquire(), $two->acquire(true)]);
		$this->assertFalse($one->isAcquired());
		Eventually::true('the key expires', $one->isExpired(...));
		$one->release();
		$this->assertTrue($two->isAcquired());
		$this->expectException(LockConflictedException::class);
		$one->refresh();
	}

	#[DataProvider('stores')]
	public function testReadersAndWriters($factory): void
	{
		$locks = $factory(Redis::shared());
		[$one, $two] = [$locks->createLock('a'), $locks->createLock('a')];
		$this->assertSame([true, true, false], [$one->acquireRead(), $two->acquireRead(), $one->acquire()]);
		$this->assertTrue($one->isAcquired());
		$two->release();
		$this->assertSame([true, false], [$one->acquire(), $two->acquireRead()]);
		$this->assertSame([true, true], [$one->acquireRead(), $two->acquireRead()]);
	}

	#[DataProvider('stores')]
	public function testSerializedKey($factory): void
	{
		$lock = $factory(Redis::shared())->createLockFromKey($key = new Key('a'), 60.0, false);
		$lock->acquire();
		$text = serialize($key);
		$copy = fn () => $factory(Redis::shared())->createLockFromKey(unserialize($text), 60.0, false);
		$copy()->refresh();
		$this->assertSame([true, true, true], [$copy()->isAcquired(), $copy()->acquire(), $lock->isAcquired()]);
		$copy()->release();
		$this->assertFalse($lock->isAcquired());
		$this->assertTrue($factory(Redis::shared())->createLock('a')->acquire());
	}

	#[DataProvider('stores')]
	public function testTheLockIsFreeWhenReleaseReturns($factory): void
	{
		$observer = Redis::shared()->predis();
		foreach (['acquire', 'acquire', 'acquireRead', 'acquireRead'] as $acquire) {
			$lock = $factory(Redis::shared())->createLock('a');
			$lock->$acquire();
			$this->assertGreaterThan(0, $observer->exists('a', 'test:a'));
			// Delays the release, but not the observer's read.
			$this->assertSame('OK', $observer->executeRaw(['CLIENT', 'PAUSE', '100', 'WRITE']));
			$lock->release();
			$this->assertSame(0, $observer->exists('a', 'test:a'));
		}
	}

	#[DataProvider('stores')]
	public function testAnOutageIsNotContention($factory): void
	{
		$locks = $factory($redis = new Redis());
		$redis->kill();
		$this->expectException(LockAcquiringException::class);
		$locks->createLock('a')->acquire();
	}

	/** The standby worker always polls first, so it takes over whenever a lease ends. */
	#[DataProvider('stores')]
	#[Group('scheduler')]
	public function testSchedulerRunsEachTaskOnce($factory): void
	{
		$redis = Redis::shared()->predis();
		foreach ([1, 31, 62, 92] as $days) {
			$clock = new MockClock('2027-01-01 00:00:00');
			$task = RecurringMessage::every($days * 86400, new \stdClass(), $clock->now());
			$workers = [];
			foreach ([0, 1] as $number) {
				$schedule = (new Schedule())->add($task)->lock($factory(Redis::shared())->createLock("s$days"));
				$workers[] = new MessageGenerator($schedule, 'default', $clock);
				$this->assertSame(0, iterator_count($workers[$number]->getMessages()));
			}
			$clock->sleep(1);
			$runs = [];
			for ($day = 0.5; $day <= 2 * $days; $day += 0.5) {
				$clock->sleep(43200);
				foreach (["s$days", "test:s$days"] as $name) {
					$redis->pexpire($name, $redis->pttl($name) - 43_200_000);
				}
				foreach (array_reverse($workers) as $worker) {
					$runs = [...$runs, ...array_fill(0, iterator_count($worker->getMessages()), $day)];
				}
			}
			$this->assertSame([1.0 * $days, 2.0 * $days], $runs);
		}
	}

	#[DataProvider('stores')]
	public function testRateLimiters($factory): void
	{
		$locks = $factory(Redis::shared());
		$hour = ['interval' => '1 hour'];
		$policies = ['fixed_window' => $hour, 'sliding_window' => $hour, 'token_bucket' => ['rate' => $hour]];
		foreach ($policies as $policy => $options) {
			$options += ['id' => $policy, 'policy' => $policy, 'limit' => 2];
			$limiter = (new RateLimiterFactory($options, new InMemoryStorage(), $locks))->create('user');
			$consume = fn () => $limiter->consume()->isAccepted();
			$this->assertSame([true, true, false], [$consume(), $consume(), $consume()]);
			$limiter->reset();
			$this->assertTrue($consume());
			$this->assertTrue($locks->createLock("$policy-user")->acquire());
		}
	}

	#[DataProvider('stores')]
	#[Group('since-symfony-7')]
	public function testLockableCommands($factory): void
	{
		$command = fn () => new class ($factory(Redis::shared())) {
			use LockableTrait {
				lock as public;
				release as public;
			}

			public function __construct($locks)
			{
				$this->lockFactory = $locks;
			}
		};
		[$one, $two] = [$command(), $command()];
		$this->assertSame([true, false], [$one->lock('import'), $two->lock('import')]);
		$one->release();
		$this->assertTrue($two->lock('import', true));
	}

	#[DataProvider('stores')]
	#[Group('since-symfony-7')]
	public function testDeduplication($factory): void
	{
		$bus = fn () => new MessageBus([new DeduplicateMiddleware($factory(Redis::shared()))]);
		$isFree = fn () => $factory(Redis::shared())->createLock('a')->acquire();
		foreach ([[300.0, false], [null, true], [90 * 86400.0, false]] as $options) {
			$queued = serialize($bus()->dispatch(new \stdClass(), [new DeduplicateStamp('a', ...$options)]));
			$this->assertFalse($isFree());
			$bus()->dispatch(unserialize($queued), [new ReceivedStamp('async')]);
			$this->assertTrue($isFree());
		}
	}
}
