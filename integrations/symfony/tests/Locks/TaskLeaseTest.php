<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Locks;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Symfony\FencingLock;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Tests\Config\Matrix\Scene;
use RedisLock\Symfony\Tests\Support\App;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Log;
use RedisLock\Symfony\Tests\Support\Redis;
use stdClass;
use Symfony\Component\Clock\MockClock;
use Symfony\Component\Console\Command\LockableTrait;
use Symfony\Component\Lock\LockFactory as SymfonyLockFactory;
use Symfony\Component\Scheduler\Generator\MessageGenerator;
use Symfony\Component\Scheduler\RecurringMessage;
use Symfony\Component\Scheduler\Schedule;

/** The setting task_lease. TEST_LEASES=5 lets the tasks live for five leases. */
final class TaskLeaseTest extends TestCase
{
	private const LEASE = 5.0;

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	#[Group('with-the-extension')]
	#[Group('since-symfony-7')]
	#[Group('scheduler')]
	public function testALockLastsAsLongAsItsProcess(): void
	{
		$client = Redis::shared()->client(10.0);
		$locks = new LockFactory(new LockStore($client, taskLease: self::LEASE));
		$child = Child::fork(function ($listen, $say) use ($locks) {
			// The Scheduler extends this TTL to its next run.
			$scheduler = self::scheduler($locks->createLock('schedule', self::LEASE + 0.1));
			[$command, $bounded] = [self::command($locks), self::command($locks)];
			$command->lock('command');
			$bounded->lock('bounded');
			$bounded->refresh(self::LEASE * (float) (getenv('TEST_LEASES') ?: 1.2));
			$say((string) $scheduler());
			$listen();
		});
		try {
			$this->assertSame('1', $child->listen());
			Eventually::true('the named TTL ends', fn () => !$client->inspect('bounded')['held']);
			$standby = self::scheduler($locks->createLock('schedule'));
			$this->assertSame([0, false], [$standby(), self::command($locks)->lock('command')]);
			$holder = $client->inspect('schedule', details: true)['details'];
			$this->assertSame([$child->pid, 'Scheduler'], [$holder['pid'], $holder['label']]);
		} finally {
			posix_kill($child->pid, SIGKILL);
			$child->wait();
		}
		$left = fn ($name) => (float) $client->inspect($name)['remaining'];
		$this->assertLessThanOrEqual(self::LEASE, max($left('schedule'), $left('command')));
		Eventually::true('the standby takes over', fn () => $standby() === 1);
		$next = self::command($locks);
		$this->assertTrue($next->lock('command', true));
		unset($next);
		$this->assertFalse($client->inspect('command')['held']);
	}

	#[Group('scheduler')]
	public function testOnlyTheLocksOfTasksChange(): void
	{
		$app = new App(Redis::shared(), ['redislock' => ['task_lease' => 60, 'timeout' => 10]]);
		try {
			$app->wired->store->setLogger($log = new Log());
			$locks = $app->wired->locks;
			$isShort = fn ($name) => $app->wired->client->inspect($name)['remaining'] <= 60.0;
			$scheduler = self::scheduler($lock = $locks->createLock('schedule'));
			$this->assertSame([1, 1, true], [$scheduler(), $scheduler(), $lock->isAcquired()]);
			$this->assertSame(extension_loaded('redislock'), $isShort('schedule'));
			$this->assertSame(extension_loaded('redislock'), $log->first('task_lease is ignored') === null);

			$app->wired->client->forceRelease('schedule');
			$this->assertSame([1, true], [$scheduler(), $lock->isAcquired()]);
			$lock->release();
			$this->assertFalse($app->wired->client->inspect('schedule')['held']);

			self::scheduler($locks->createLock('lasting', autoRelease: false))();
			$plain = $locks->createLock('plain');
			$plain->acquire();
			$this->assertSame([false, false], [$isShort('lasting'), $isShort('plain')]);
		} finally {
			$app->stop();
		}
	}

	#[Group('with-the-extension')]
	#[Group('scheduler')]
	public function testOnAQuorum(): void
	{
		$nodes = [new Redis(), new Redis(), new Redis()];
		$client = new Client(array_map(fn ($node) => str_replace('redislock+', '', $node->dsn), $nodes), timeout: 10.0);
		$client->initializeQuorum();
		$locks = new LockFactory(new LockStore($client, taskLease: 60.0));
		$leader = self::scheduler($lock = $locks->createLock('a'));
		$standby = self::scheduler($other = $locks->createLock('a'));
		$this->assertSame([1, 0, 1], [$leader(), $standby(), $leader()]);
		$lock->release();
		$this->assertTrue($other->acquireWithin(30.0));
		$other->release();
		array_map(fn ($node) => $node->kill(), $nodes);
	}

	#[Group('with-the-extension')]
	#[Group('since-symfony-7')]
	#[Group('scheduler')]
	public function testACommandWithADecoratedFactoryIsReported(): void
	{
		Scene::forgetReports();
		$locks = new LockFactory(new LockStore(Redis::shared()->client(10.0), taskLease: 60.0));
		$locks->setLogger($log = new Log());
		$decorated = new class ($locks) extends SymfonyLockFactory {
			public function __construct(private readonly LockFactory $inner)
			{
			}

			public function createLock(string $resource, ?float $ttl = 300.0, bool $autoRelease = true): FencingLock
			{
				return $this->inner->createLock($resource, $ttl, $autoRelease);
			}
		};
		$this->assertTrue(self::command($locks)->lock('direct'));
		$this->assertSame(1, self::scheduler($decorated->createLock('schedule'))());
		$this->assertNull($log->first('task_lease'));
		$this->assertTrue(self::command($decorated)->lock('decorated'));
		$this->assertNotNull($log->first('its factory is decorated'));
	}

	public function testAnInvalidLease(): void
	{
		$this->expectExceptionMessage('task_lease must be at least 1 second, or null. Got 0.0.');
		new LockStore(Redis::shared()->client(), taskLease: 0.0);
	}

	/** Each call lets a day pass, and counts the runs of a daily task. */
	private static function scheduler($lock)
	{
		$clock = new MockClock();
		$schedule = (new Schedule())->add(RecurringMessage::every(86400, new stdClass(), $clock->now()))->lock($lock);
		$generator = new MessageGenerator($schedule, 'default', $clock);
		return function () use ($generator, $clock) {
			iterator_count($generator->getMessages());
			$clock->sleep(86401);
			return iterator_count($generator->getMessages());
		};
	}

	private static function command($locks)
	{
		return new class ($locks) {
			use LockableTrait {
				lock as public;
			}

			public function __construct($locks)
			{
				$this->lockFactory = $locks;
			}

			public function refresh($ttl): void
			{
				$this->lock->refresh($ttl);
			}
		};
	}
}
