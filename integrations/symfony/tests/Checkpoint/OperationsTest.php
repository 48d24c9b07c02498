<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Checkpoint;

use Closure;
use Doctrine\DBAL\Connection;
use PDO;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\GuardedMutex;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Stop\Kernel;
use RedisLock\Symfony\Tests\Stop\Note;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\Databases;
use stdClass;
use Symfony\Component\Cache\Adapter\DoctrineDbalAdapter;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\DoctrineDbalStore;
use Symfony\Component\Mailer\Event\SentMessageEvent;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Mime\Email;
use Symfony\Component\Notifier\Channel\EmailChannel;
use Symfony\Component\Notifier\Notification\Notification;
use Symfony\Component\Notifier\Notifier;
use Symfony\Component\Notifier\Recipient\Recipient;
use Symfony\Component\RateLimiter\RateLimiterFactory;
use Symfony\Component\RateLimiter\Storage\CacheStorage;

/** The lock is lost at each hook in turn of an operation with several steps. All of its steps happen, or none. */
final class OperationsTest extends TestCase
{
	private const TABLES = ['stop_notes', 'stop_messages', 'stop_locks', 'stop_cache'];

	private static ?Kernel $kernel = null;

	private Kernel $app;
	private Connection $db;
	private PDO $pdo;

	/** @var list<array{object, string, Closure}> */
	private array $listeners = [];

	protected function setUp(): void
	{
		$this->pdo = new PDO(Databases::dsn('pgsql'));
		$this->app = self::$kernel ??= $this->boot();
		$this->db = $this->app->get('database_connection');
	}

	protected function tearDown(): void
	{
		foreach ($this->listeners as [$dispatcher, $event, $listener]) {
			$dispatcher->removeListener($event, $listener);
		}
	}

	public static function tearDownAfterClass(): void
	{
		self::$kernel?->get('database_connection')->close();
		self::$kernel = null;
		(new PDO(Databases::dsn('pgsql')))->exec('DROP TABLE IF EXISTS ' . implode(', ', self::TABLES));
	}

	public function testADispatchToSeveralTransports(): void
	{
		$send = fn () => $this->dispatch(new TransportNamesStamp(['one', 'two']));
		$this->assertSame([0, 2], $this->loseAtEachHook($send, fn () => $this->rows('stop_messages')));
	}

	#[Group('since-symfony-7')]
	public function testADeduplicatedDispatch(): void
	{
		$send = fn () => $this->dispatch(new TransportNamesStamp(['one']), new DeduplicateStamp('once'));
		$state = fn () => [$this->rows('stop_messages'), $this->app->get(Client::class)->inspect('once')['held']];
		$this->assertSame([[0, false], [1, true]], $this->loseAtEachHook($send, $state));
		$inTransaction = fn () => $this->db->transactional(fn () => [$send(), $this->note()]);
		$this->assertSame([[0, false]], $this->loseAtEachHook($inTransaction, $state));
	}

	public function testARateLimiter(): void
	{
		$factory = new RateLimiterFactory(
			['id' => 'api', 'policy' => 'fixed_window', 'limit' => 10, 'interval' => '1 day'],
			new CacheStorage($this->app->get('cache.app')),
			$this->app->get('lock.factory'),
		);
		$limiter = fn () => $factory->create('partner');
		$state = fn () => [
			$this->app->get(Client::class)->inspect('api-partner')['held'],
			$limiter()->consume(0)->getRemainingTokens(),
		];
		$this->assertSame([[false, 9]], $this->loseAtEachHook(fn () => $limiter()->consume(), $state));
	}

	public function testALockStoreInTheDatabase(): void
	{
		$factory = new LockFactory(new DoctrineDbalStore($this->db, ['db_table' => 'stop_locks'], 0));
		$use = function () use ($factory): void {
			$lock = $factory->createLock('a', autoRelease: false);
			$this->assertTrue($lock->acquire());
			$lock->refresh();
			$lock->release();
		};
		$this->assertSame([0], $this->loseAtEachHook($use, fn () => $this->rows('stop_locks')));
	}

	/** The adapter would catch the exception, and report that it could not save. */
	public function testACachePoolInTheDatabase(): void
	{
		$pool = new DoctrineDbalAdapter($this->db, '', 0, ['db_table' => 'stop_cache']);
		$save = fn () => [$pool->get('a', fn () => 1), $pool->save($pool->getItem('b')->set(2))];
		$this->assertSame([2], $this->loseAtEachHook($save, fn () => $this->rows('stop_cache')));
	}

	public function testATaggedCacheItem(): void
	{
		$pool = $this->app->get('tagged');
		$get = fn () => $pool->get('a', fn ($item) => $item->tag('tag')->getKey());
		$state = fn () => [$pool->commit(), $pool->getItem('a')->get()][1];
		$this->assertSame([null, 'a'], $this->loseAtEachHook($get, $state));
	}

	public function testAMailAndItsRecord(): void
	{
		$sent = 0;
		$this->listen(SentMessageEvent::class, function () use (&$sent): void {
			$sent++;
			$this->note();
		});
		$mail = (new Email())->from('a@example.com')->to('b@example.com')->text('text');
		$send = function () use ($mail, &$sent): void {
			$sent = 0;
			$this->app->get('mailer')->send($mail);
		};
		$state = function () use (&$sent): array {
			return [$sent, $this->rows('stop_notes')];
		};
		$this->assertSame([[0, 0], [1, 1]], $this->loseAtEachHook($send, $state));
	}

	#[Group('notifier')]
	public function testANotificationOnSeveralChannels(): void
	{
		$this->listen(SentMessageEvent::class, $this->note(...));
		$channel = new EmailChannel($this->app->get('mailer.transports'), null, 'a@example.com');
		$queued = new EmailChannel(null, $this->app->get('messenger.default_bus'), 'a@example.com');
		$notifier = new Notifier(['email' => $channel, 'queued' => $queued]);
		$notification = (new Notification('subject', ['email', 'queued']))->content('text');
		$send = fn () => $notifier->send($notification, new Recipient('b@example.com'), new Recipient('c@example.com'));
		$this->assertSame([4], $this->loseAtEachHook($send, fn () => $this->rows('stop_notes')));
	}

	public function testAFlushAndItsListener(): void
	{
		$listener = new class (fn () => $this->dispatch(new TransportNamesStamp(['one']))) {
			public function __construct(private readonly Closure $dispatch)
			{
			}

			public function postFlush(): void
			{
				($this->dispatch)();
			}
		};
		$events = $this->app->get('doctrine')->getManager()->getEventManager();
		$events->addEventListener('postFlush', $listener);
		$flush = function (): void {
			$manager = $this->app->get('doctrine')->getManager();
			$manager->persist(new Note());
			$manager->persist(new Note());
			$manager->flush();
		};
		$state = fn () => [$this->rows('stop_notes'), $this->rows('stop_messages')];
		try {
			$states = $this->loseAtEachHook($flush, $state);
		} finally {
			$events->removeEventListener('postFlush', $listener);
		}
		$this->assertSame([[0, 0], [2, 1]], $states);
	}

	public function testTheNextMessageGetsAFreshSession(): void
	{
		$this->assertSame(['failed: changed', 'next: '], $this->sessionsAfterAStop());
	}

	public function testACallersTransactionKeepsItsSession(): void
	{
		$this->db->beginTransaction();
		try {
			$this->assertSame(['failed: changed', 'next: changed'], $this->sessionsAfterAStop());
			$this->assertSame(1, $this->db->getTransactionNestingLevel());
		} finally {
			$this->db->close();
		}
	}

	/** A refused commit has rolled back already, so one rollback is left out. That must not hit the next one. */
	public function testATransactionAfterARefusedCommitCanRollBack(): void
	{
		$this->pdo->exec('DELETE FROM stop_notes');
		$seen = [];
		$this->listen(WorkerMessageFailedEvent::class, function (WorkerMessageFailedEvent $event) use (&$seen): void {
			$seen[] = str_contains((string) $event->getThrowable(), 'Rolled back instead of committing');
			$this->db->beginTransaction();
			$this->note();
			$this->db->rollBack();
			$seen[] = $this->db->fetchOne('SELECT count(*) FROM stop_notes');
		});
		$this->app->queue(function (MessageLock $lock) use (&$seen): void {
			if ($seen === []) {
				$this->db->transactional(fn () => [$this->note(), $this->lose($lock)]);
			}
		}, new LockStamp('task'));
		$this->app->work();
		$this->assertSame([true, 0], $seen);
	}

	public function testAnInMemoryDatabaseSurvivesAStop(): void
	{
		$memory = $this->app->get('doctrine.dbal.memory_connection');
		$memory->executeStatement('CREATE TABLE kept (id INTEGER)');
		$this->sessionsAfterAStop();
		$this->assertSame(0, $memory->fetchOne('SELECT count(*) FROM kept'));
	}

	/** @return list<string> a setting of the session, as a failure listener and the retry see it */
	private function sessionsAfterAStop(): array
	{
		$seen = [];
		$look = function (string $when) use (&$seen): void {
			$seen[] = "$when: " . $this->db->fetchOne('SHOW application_name');
		};
		$this->listen(WorkerMessageFailedEvent::class, fn () => $look('failed'));
		$this->app->queue(function (MessageLock $lock) use ($look, &$seen): void {
			if ($seen === []) {
				$this->db->executeStatement("SET application_name = 'changed'");
				$this->lose($lock);
			}
			$look('next');
		}, new LockStamp('task'));
		$this->app->work();
		return $seen;
	}

	/**
	 * Also checks that the handler stops by the next checkpoint, and that its retry and the next message succeed.
	 *
	 * @return list<mixed> the distinct results of $state directly after a stop
	 */
	private function loseAtEachHook(Closure $operation, Closure $state): array
	{
		$states = $events = [];
		$countdown = 0;
		$running = null;
		// Each hook asks every lock, so a lock that is always held can count them.
		$counter = $this->createStub(GuardedMutex::class);
		$counter->method('assertHeld')->willReturnCallback(function () use (&$countdown, &$running, &$events): void {
			if ($running !== null && --$countdown === 0) {
				$events[] = 'lost';
				$this->lose($running);
			}
		});
		$this->app->get(Checkpoints::class)->add($counter = new MessageLock('counter', 1, $counter));
		$this->listen(WorkerMessageFailedEvent::class, function () use (&$states, &$events, &$running, $state): void {
			[$running, $events[]] = [null, 'stopped'];
			$states[json_encode($now = $state())] = $now;
		});
		$handler = function (MessageLock $lock) use ($operation, &$running, &$events): void {
			$running = $events === [] ? $lock : null;
			$operation();
			$running = null;
			$this->db->fetchOne('SELECT 1');
			$events[] = 'done';
		};
		try {
			for ($hook = 1; $hook === 1 || $events !== ['done', 'done']; $hook++) {
				Redis::shared()->command('FLUSHALL');
				$this->app->get('tagged')->reset();
				$this->pdo->exec('DELETE FROM ' . implode('; DELETE FROM ', self::TABLES));
				[$countdown, $events] = [$hook, []];
				$this->app->queue($handler, new LockStamp('task'));
				$this->app->queue($handler, new LockStamp('next'));
				$this->app->work();
				$this->assertContains($events, [['lost', 'stopped', 'done', 'done'], ['done', 'done']], "hook $hook");
			}
		} finally {
			$this->app->get(Checkpoints::class)->remove($counter);
		}
		return array_values($states);
	}

	private function lose(MessageLock $lock): void
	{
		$this->app->get(Client::class)->forceRelease($lock->name);
		$lock->renew();
	}

	private function listen(string $event, Closure $listener): void
	{
		$this->listeners[] = [$dispatcher = $this->app->get('event_dispatcher'), $event, $listener];
		$dispatcher->addListener($event, $listener);
	}

	private function dispatch(object ...$stamps): void
	{
		$this->app->get('messenger.default_bus')->dispatch(new stdClass(), $stamps);
	}

	private function note(): void
	{
		$this->db->insert('stop_notes', ['id' => (new Note())->id]);
	}

	private function rows(string $table): int
	{
		return $this->pdo->query("SELECT count(*) FROM $table")->fetchColumn();
	}

	private function boot(): Kernel
	{
		$database = Databases::parameters('pgsql');
		$queue = 'doctrine://default?table_name=stop_messages&auto_setup=false&queue_name=';
		$entities = ['type' => 'attribute', 'dir' => __DIR__ . '/../Stop', 'prefix' => 'RedisLock\Symfony\Tests\Stop'];
		$public = [Client::class, Checkpoints::class, 'lock.factory', 'mailer', 'mailer.transports'];
		$public[] = 'messenger.transport.one';
		$app = new Kernel([
			'redislock' => ['fence_writes' => false, 'messenger' => ['ttl' => 120]],
			'framework' => [
				'lock' => 'redislock',
				'mailer' => ['dsn' => 'null://null'],
				'messenger' => ['transports' => ['one' => "{$queue}one", 'two' => "{$queue}two"]],
				'cache' => [
					'app' => 'cache.adapter.redis',
					'default_redis_provider' => Redis::shared()->symfonyDsn(),
					'pools' => ['tagged' => ['tags' => true, 'public' => true]],
				],
			],
			'doctrine' => [
				'dbal' => ['connections' => [
					'default' => ['driver' => 'pdo_pgsql', 'server_version' => '15'] + $database,
					'memory' => ['driver' => 'pdo_sqlite', 'memory' => true],
				]],
				'orm' => ['mappings' => ['Stop' => $entities + ['is_bundle' => false]]],
			],
		], $public);
		$db = $app->get('database_connection');
		$db->executeStatement('CREATE TABLE stop_notes (id text PRIMARY KEY)');
		$app->get('messenger.transport.one')->setup();
		(new DoctrineDbalStore($db, ['db_table' => 'stop_locks']))->createTable();
		(new DoctrineDbalAdapter($db, '', 0, ['db_table' => 'stop_cache']))->createTable();
		return $app;
	}
}
