<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use Closure;
use LogicException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\SemaphoreStore;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Symfony\Tests\Tenants\Kernel;
use RedisLock\Symfony\Tests\Tenants\Task;
use RedisLock\Symfony\Tests\Tenants\Tenancy;
use Symfony\Component\Lock\Exception\LockReleasingException;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\StampInterface;
use Symfony\Component\Messenger\Worker;
use Symfony\Component\Semaphore\SemaphoreFactory;

/** One process serves several tenants in turn, and each tenant has its own Redis. */
final class TenantsTest extends TestCase
{
	private const TENANTS = ['a', 'b', 'c'];

	/** @var array<string, Redis> */
	private static array $servers = [];

	private Kernel $app;

	private Tenancy $tenancy;

	public static function setUpBeforeClass(): void
	{
		foreach ([...self::TENANTS, 'central'] as $tenant) {
			self::$servers[$tenant] = new Redis();
		}
	}

	public static function tearDownAfterClass(): void
	{
		array_map(static fn (Redis $server) => $server->kill(), self::$servers);
	}

	protected function setUp(): void
	{
		array_map(static fn (Redis $server) => $server->command('FLUSHALL'), self::$servers);
		Tenancy::$servers = self::$servers;
	}

	#[TestWith(['listener', 'redislock'])]
	#[TestWith(['middleware', 'redislock'])]
	#[TestWith(['middleware', Client::class])]
	public function testAWorkerTakesEachKindOfLockOnItsTenantsServer(string $chooser, string $store): void
	{
		$sender = $this->start($chooser, $store);
		$deduplicates = class_exists(DeduplicateStamp::class);
		foreach (self::TENANTS as $tenant) {
			$stamps = [new LockStamp('message'), ...($deduplicates ? [new DeduplicateStamp('unique')] : [])];
			self::send($sender, $tenant, ...$stamps);
		}
		$seen = [];
		$failures = $this->work(function (string $tenant) use (&$seen): void {
			$lock = $this->app->get('lock.factory')->createLock('lock');
			$permit = $this->semaphores()->createSemaphore('permit', 1);
			$this->assertSame([true, true], [$lock->acquire(), $permit->acquire()]);
			$seen[$tenant] = $this->app->get(Fenced::class)->run('run', self::held(...));
		});
		$this->assertSame([], $failures);
		$waiting = $deduplicates ? ['unique'] : [];
		$all = ['lock', 'message', 'permit:semaphore', 'run', ...$waiting];
		$this->assertSame([
			'a' => array_filter(['a' => $all, 'b' => $waiting, 'c' => $waiting]),
			'b' => array_filter(['b' => $all, 'c' => $waiting]),
			'c' => ['c' => $all],
		], $seen);
		$this->assertSame([], self::held());
	}

	/** Without a central server, the factory throws outside a tenant. */
	#[Group('since-symfony-7')]
	#[TestWith(['listener', false, true])]
	#[TestWith(['listener', true, true])]
	#[TestWith(['middleware', false, true])]
	#[TestWith(['middleware', false, false])]
	#[TestWith(['middleware', true, true])]
	#[TestWith(['middleware', true, false])]
	public function testAHandlerWithoutALockFreesItsDeduplication(string $chooser, bool $isEarly, bool $central): void
	{
		Tenancy::$servers = $central ? self::$servers : array_diff_key(self::$servers, ['central' => true]);
		$sender = $this->start($chooser);
		$handled = [];
		foreach ([1, 2] as $round) {
			foreach ([...self::TENANTS, ...self::TENANTS] as $tenant) {
				self::send($sender, $tenant, new DeduplicateStamp('unique', onlyDeduplicateInQueue: $isEarly));
			}
			$failures = $this->work(function (string $tenant) use (&$handled): void {
				$handled[] = [$tenant, isset(self::held()[$tenant])];
			});
			$this->assertSame([[], []], [$failures, self::held()], "round $round");
		}
		$expected = [['a', !$isEarly], ['b', !$isEarly], ['c', !$isEarly]];
		$this->assertSame([...$expected, ...$expected], $handled);
		$this->assertNull($this->app->get('logger')->first('was not released'));
	}

	#[Group('since-symfony-7')]
	#[TestWith([false])]
	#[TestWith([true])]
	public function testACentralSendersDeduplicationIsFreedBehindAMiddleware(bool $isEarly): void
	{
		$sender = $this->start('middleware');
		$sender->get('bus')->dispatch(new Task('a'), [new DeduplicateStamp('unique', 300.0, $isEarly)]);
		$this->assertSame(['central' => ['unique']], self::held());
		$this->assertSame([[], []], [$this->work(static fn () => null), self::held()]);
	}

	#[Group('since-symfony-7')]
	public function testSoIsThatOfAHandlerThatEntersTheTenantAndLocks(): void
	{
		unset(Tenancy::$servers['central']);
		$sender = $this->start('handler');
		foreach (self::TENANTS as $tenant) {
			self::send($sender, $tenant, new DeduplicateStamp('unique'));
		}
		$lock = fn () => $this->app->get('lock.factory')->createLock('lock')->acquire();
		$failures = $this->work(fn (string $tenant) => $this->tenancy->as($tenant, $lock));
		$this->assertSame([[], []], [$failures, self::held()]);
	}

	#[Group('since-symfony-7')]
	#[TestWith([false])]
	#[TestWith([true])]
	public function testAnExpiredDeduplicationNeitherFailsItsMessageNorFreesTheNext(bool $isEarly): void
	{
		unset(Tenancy::$servers['central']);
		self::send($this->start('middleware'), 'a', new DeduplicateStamp('unique', 300.0, $isEarly));
		$client = self::$servers['a']->client();
		$client->forceRelease('unique');
		$next = $client->lock('unique', 300.0);
		$next->acquire();
		$this->assertSame([[], ['a' => ['unique']]], [$this->work(static fn () => null), self::held()]);
	}

	#[Group('since-symfony-7')]
	public function testTheRetryRepeatsAnEarlyReleaseThatHasFailed(): void
	{
		self::send($this->start('middleware'), 'a', new DeduplicateStamp('unique', onlyDeduplicateInQueue: true));
		self::$servers['a']->command('ACL', 'SETUSER', 'default', '-@scripting');
		$recover = static fn () => self::$servers['a']->command('ACL', 'SETUSER', 'default', '+@all');
		$this->app->get('event_dispatcher')->addListener(WorkerMessageFailedEvent::class, $recover);
		$seen = [];
		$failures = $this->work(static function () use (&$seen): void {
			$seen[] = self::held();
		});
		$recover();
		$this->assertCount(1, $failures);
		$this->assertSame([[]], $seen);
	}

	public function testALockStaysWhereItWasTakenAndItsNextAcquisitionMoves(): void
	{
		$this->start('handler');
		unset(Tenancy::$servers['central']);
		$lock = $this->app->get('lock.factory')->createLock('lock');
		$permit = $this->semaphores()->createSemaphore('permit', 1);
		foreach ([[$lock, 'lock'], [$permit, 'permit:semaphore']] as [$object, $name]) {
			foreach (['a', 'b'] as $tenant) {
				$this->assertTrue($this->tenancy->as($tenant, $object->acquire(...)));
				$this->tenancy->as('c', $object->refresh(...));
				$object->refresh();
				$this->assertSame([true, [$tenant => [$name]]], [$object->isAcquired(), self::held()]);
				$object->release();
				$this->assertSame([], self::held());
			}
		}
	}

	public function testALockThatWasBusyOrLostForOneTenantIsTakenForTheNext(): void
	{
		$this->start('handler');
		$rival = self::$servers['a']->client()->lock('lock', 300.0);
		$rival->acquire();
		$lock = $this->app->get('lock.factory')->createLock('lock');
		$this->assertFalse($this->tenancy->as('a', $lock->acquire(...)));
		$this->assertTrue($this->tenancy->as('b', $lock->acquire(...)));
		self::$servers['b']->client()->forceRelease('lock');
		$this->assertTrue($this->tenancy->as('c', $lock->acquire(...)));
		$this->assertSame(['a' => ['lock'], 'c' => ['lock']], self::held());
	}

	public function testAHandedOverKeyIsNotReleasedInSilenceWithoutATenant(): void
	{
		$sender = $this->start('handler');
		unset(Tenancy::$servers['central']);
		$lock = $sender->get('lock.factory')->createLock('lock', autoRelease: false);
		$sender->get(Tenancy::class)->as('a', $lock->acquire(...));
		$copy = $this->app->get('lock.factory')->createLockFromKey(unserialize(serialize($lock->key())));
		try {
			$copy->release();
			$this->fail('nothing was released');
		} catch (LockReleasingException $problem) {
			$this->assertInstanceOf(LogicException::class, $problem->getPrevious());
		}
		$this->tenancy->as('a', $copy->release(...));
		$this->assertSame([], self::held());
	}

	public function testEachRequestLocksItsSessionOnItsTenantsServer(): void
	{
		$this->start('handler');
		$handler = $this->app->get('session.handler');
		$open = static fn () => [$handler->open('', 'id'), $handler->read('visitor')];
		foreach (self::TENANTS as $tenant) {
			// The request reopens its session after it has left the tenant.
			foreach ([$tenant, 'central'] as $current) {
				$this->tenancy->as($current, $open);
				$this->assertSame([$tenant => ['session:' . hash('sha256', 'visitor')]], self::held());
				$handler->close();
				$this->assertSame([], self::held());
			}
			$this->app->get('services_resetter')->reset();
		}
	}

	public function testAStoreCallsItsUsersClosureOnce(): void
	{
		$calls = 0;
		$client = static function () use (&$calls): Client {
			$calls++;
			return self::$servers['a']->client();
		};
		$locks = new LockFactory(new LockStore($client));
		$semaphores = new SemaphoreFactory(new SemaphoreStore($client));
		foreach (['x', 'y'] as $name) {
			$this->assertTrue($locks->createLock($name)->acquire());
			$this->assertTrue($semaphores->createSemaphore($name, 1)->acquire());
		}
		$this->assertSame(2, $calls);
	}

	public function testATenantsClientIsNotReportedAsAMistake(): void
	{
		$this->start('handler');
		$lock = $this->tenancy->as('a', fn () => $this->app->get('lock.factory')->createLock('lock'));
		$this->assertTrue($this->tenancy->as('a', $lock->acquire(...)));
		$this->assertNull($this->app->get('logger')->first('ignores redislock'));
	}

	/** @return Kernel another process, which sends the messages */
	private function start(string $chooser, string $store = 'redislock'): Kernel
	{
		$this->app = new Kernel($chooser, $store);
		$this->tenancy = $this->app->get(Tenancy::class);
		$this->app->get('messenger.transport.async')->setup();
		$database = $this->app->get('database_connection');
		Schema::create($database->getNativeConnection());
		$database->executeStatement('DELETE FROM messenger_messages');
		$database->executeStatement('DELETE FROM redislock_fences');
		return new Kernel($chooser, $store);
	}

	private function semaphores(): SemaphoreFactory
	{
		return new SemaphoreFactory($this->app->get('redislock.semaphore_store'));
	}

	private static function send(Kernel $sender, string $tenant, StampInterface ...$stamps): void
	{
		$dispatch = static fn () => $sender->get('bus')->dispatch(new Task($tenant), $stamps);
		$sender->get(Tenancy::class)->as($tenant, $dispatch);
	}

	/** @return list<string> the failures of a worker that runs until the queue is empty */
	private function work(Closure $handler): array
	{
		$this->tenancy->handler = $handler;
		$failures = [];
		$events = $this->app->get('event_dispatcher');
		$events->addListener(WorkerMessageFailedEvent::class, static function ($event) use (&$failures): void {
			$failures[] = $event->getThrowable()->getMessage();
		});
		$events->addListener(WorkerRunningEvent::class, static function (WorkerRunningEvent $event): void {
			if ($event->isWorkerIdle()) {
				$event->getWorker()->stop();
			}
		});
		$receivers = ['async' => $this->app->get('messenger.transport.async')];
		(new Worker($receivers, $this->app->get('bus'), $events))->run(['sleep' => 0]);
		return $failures;
	}

	/** @return array<string, list<string>> the names that are held on each tenant's server */
	private static function held(): array
	{
		$names = ['lock', 'message', 'permit:semaphore', 'run', 'session:' . hash('sha256', 'visitor'), 'unique'];
		return array_filter(array_map(static fn (Redis $server): array => array_values(array_filter(
			$names,
			static fn (string $name): bool => $server->client()->inspect($name)['held'],
		)), self::$servers));
	}
}
