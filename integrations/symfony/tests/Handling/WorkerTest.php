<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use Doctrine\DBAL\Connection;
use Doctrine\ORM\EntityManagerInterface as Entities;
use Exception;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Pdo\Unfenced;
use RedisLock\Symfony\Tests\Fence\App\BatchWork;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** Fenced messages in Messenger's worker, with the queue on the fenced connection. */
#[Group('fence')]
final class WorkerTest extends FenceTestCase
{
	private const REFUSED = 'StaleFenceException';
	private const TRANSACTION = ['middleware' => ['doctrine_ping_connection', 'doctrine_transaction']];

	/** Overtakes the first attempt only. */
	private static function overtakeOnce(Shop $shop, string $name = 'a'): Closure
	{
		$calls = 0;
		return static function () use ($shop, $name, &$calls): void {
			if ($calls++ === 0) {
				$shop->overtake($name);
			}
		};
	}

	private static function increment(int $id, ?Closure $between = null): Closure
	{
		return static function (Connection $db, Entities $entities) use ($id, $between): void {
			$counter = $entities->find(Counter::class, $id);
			if ($between !== null) {
				$between();
			}
			$counter->n++;
			$entities->flush();
		};
	}

	/** Adds one in SQL, which leaves the entity manager open after a refusal. */
	private static function add(int $id, ?Closure $before = null): Closure
	{
		return static function (Connection $db) use ($id, $before): void {
			if ($before !== null) {
				$before();
			}
			$db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = ?', [$id]);
		};
	}

	private static function swallowing(Closure $handler): Closure
	{
		return static function (object ...$arguments) use ($handler): void {
			try {
				$handler(...$arguments);
			} catch (Exception) {
				// As a handler does that logs each error and carries on.
			}
		};
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testARefusedMessageIsRetriedAndTheNextIsUnharmed(string $driver): void
	{
		foreach ([[], self::TRANSACTION] as $settings) {
			$shop = $this->shop($driver, $settings);
			$shop->queue(new Work(self::increment(1, self::overtakeOnce($shop))), Shop::stamp());
			$shop->queue(new Work(self::increment(2)));
			$fates = $shop->consume();
			// SQLite itself refuses a write in a transaction whose snapshot is old.
			$this->assertSame($driver === 'sqlite' && $settings !== [] ? 'PDOException' : self::REFUSED, $fates[0]);
			$this->assertSame(['handled', 'handled'], array_slice($fates, 1));
			$this->assertSame([1, 1], $shop->counters());
			$this->assertFalse($shop->db->isTransactionActive());
		}
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTheClaimComesBeforeTheTransactionOfTheBus(string $driver): void
	{
		$shop = $this->shop($driver, ['middleware' => ['doctrine_transaction']]);
		$shop->handle(function (Connection $db) use ($shop): void {
			$this->assertTrue($db->isTransactionActive());
			$fence = $shop->service(Client::class)->inspect('a')['fence'];
			$this->assertSame([$fence], $shop->column('SELECT fence FROM redislock_fences'), 'it is committed');
			$this->assertTrue($shop->overtake(), 'a successor does not wait for a handler that has not written');
		});
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAnOvertakenHandlerCanDispatchAndWriteUnfenced(string $driver): void
	{
		$shop = $this->shop($driver);
		$this->assertRefused(static fn () => $shop->handle(static function (Connection $db) use ($shop): void {
			$db->insert('notes', ['body' => 'in time']);
			$shop->overtake();
			try {
				$db->insert('notes', ['body' => 'late']);
			} finally {
				Unfenced::run(static fn () => $db->insert('notes', ['body' => 'audit']));
				$shop->queue(new Work(self::increment(1)));
			}
		}));
		$this->assertSame(['handled'], $shop->consume());
		$this->assertSame([['audit', 'in time'], [1, 0]], [$shop->notes(), $shop->counters()]);
	}

	public function testAHandlerThatIsOvertakenAfterItsLastWriteSucceeds(): void
	{
		$shop = $this->shop();
		$shop->queue(new Work(self::increment(1), self::overtakeOnce($shop)), Shop::stamp());
		$this->assertSame(['handled'], $shop->consume());
		$this->assertSame([], $shop->column('SELECT id FROM messenger_messages'));
	}

	public function testATransactionThatARefusedHandlerLeavesOpenIsRolledBack(): void
	{
		$shop = $this->shop();
		$shop->queue(new Work(static function (Connection $db) use ($shop): void {
			$shop->overtake();
			$db->beginTransaction();
			$db->insert('notes', ['body' => 'late']);
		}), Shop::stamp());
		$shop->queue(new Work(self::add(2)));
		$this->assertSame([self::REFUSED, 'handled', self::REFUSED], $shop->consume());
		$this->assertSame([[], [0, 1]], [$shop->notes(), $shop->counters()]);
	}

	public function testARetrySkipsOnlyTheHandlersThatFinishedInTime(): void
	{
		$pairs = [
			'the second is refused' => static fn (Closure $late) => [self::add(1), self::add(2, $late)],
			'the first swallows' => static fn (Closure $late) => [self::swallowing(self::add(1, $late)), self::add(2)],
			'the second swallows' => static fn (Closure $late) => [self::add(1, $late), self::swallowing(self::add(2))],
		];
		foreach ($pairs as $name => $pair) {
			$shop = $this->shop();
			$shop->queue(new Work(...$pair(self::overtakeOnce($shop))), Shop::stamp());
			$this->assertSame([self::REFUSED, 'handled'], $shop->consume(), $name);
			$this->assertSame([1, 1], $shop->counters(), $name);
		}
	}

	public function testThePingOfTheBusReplacesADeadConnection(): void
	{
		$shop = $this->shop(settings: self::TRANSACTION);
		$shop->handle(self::add(1));
		$shop->other->exec("SELECT pg_terminate_backend({$shop->db->fetchOne('SELECT pg_backend_pid()')}, 30000)");
		$shop->dispatch(new Work(self::add(1)), Shop::stamp(), new ConsumedByWorkerStamp());
		$this->assertSame([2, 0], $shop->counters());
	}

	public function testASynchronousTransport(): void
	{
		$shop = $this->shop();
		$late = new Work(self::add(1, self::overtakeOnce($shop)));
		$this->assertRefused(static fn () => $shop->dispatch($late, Shop::stamp(), new TransportNamesStamp('sync')));
	}

	public function testTheSenderOfARefusedMessageCanCarryOn(): void
	{
		$shop = $this->shop();
		$shop->handle(function (Connection $db) use ($shop): void {
			$late = self::add(2, self::overtakeOnce($shop, 'b'));
			$this->assertRefused(static fn () => $shop->handle($late, Shop::stamp('b')));
			self::add(1)($db);
		});
		$this->assertSame([1, 0], $shop->counters());
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAMessageInTheTransactionOfItsSender(string $driver): void
	{
		$shop = $this->shop($driver, self::TRANSACTION);
		$shop->db->beginTransaction();
		$shop->handle(self::add(1));
		$shop->db->rollBack();
		$shop->db->transactional(static fn () => $shop->handle(self::add(2)));
		$this->assertSame([0, 1], $shop->counters());

		$shop->other->exec('UPDATE redislock_fences SET fence = fence * 2');
		$this->assertRefused(static fn () => $shop->db->transactional(static fn () => $shop->handle(self::add(1))));
		$this->assertSame([0, 1], $shop->counters());
	}

	public function testABatchIsFencedByEachOfItsMessages(): void
	{
		$shop = $this->shop();
		$shop->queue(new BatchWork(new Work(self::add(1, self::overtakeOnce($shop)))), Shop::stamp());
		// A message without a lock sets the batch off.
		$shop->queue(new BatchWork(new Work(self::add(2))));
		$this->assertSame([self::REFUSED, self::REFUSED, 'handled', 'handled'], $shop->consume());
		$this->assertSame([1, 1], $shop->counters());
	}

	public function testABatchThatTheWorkerFlushes(): void
	{
		$shop = $this->shop();
		$shop->queue(new BatchWork(new Work(self::swallowing(self::add(1, self::overtakeOnce($shop))))), Shop::stamp());
		$this->assertSame([self::REFUSED, 'handled'], $shop->consume());
		$this->assertSame([1, 0], $shop->counters());
	}

	public function testAWaitingBatchDoesNotFenceOtherMessages(): void
	{
		$shop = $this->shop();
		$shop->queue(new BatchWork(new Work(self::add(1))), Shop::stamp());
		$shop->queue(new Work(self::add(2, self::overtakeOnce($shop))));
		$this->assertSame(['handled', self::REFUSED, 'handled'], $shop->consume());
		$this->assertSame([1, 1], $shop->counters());
	}

	public function testABatchKeepsItsLocksUntilItEnds(): void
	{
		$shop = $this->shop();
		// A waiter that got the first message's lock now would get the second message refused.
		$isHeld = null;
		$probe = static function () use ($shop, &$isHeld): void {
			$isHeld = $shop->service(Client::class)->lock('a')->acquire() === null;
		};
		$shop->queue(new BatchWork(new Work(self::add(1))), Shop::stamp('a'));
		$shop->queue(new BatchWork(new Work(self::add(2, $probe))), Shop::stamp('b'));
		$this->assertSame(['handled', 'handled'], $shop->consume());
		$this->assertTrue($isHeld);
		$this->assertTrue($shop->service(Client::class)->lock('a')->synchronized(fn () => true));
	}

	public function testABatchMessageThatWasCommittedInTimeIsNotRetried(): void
	{
		$shop = $this->shop();
		$shop->queue(new BatchWork(new Work(self::add(1))), Shop::stamp('a'));
		$late = self::swallowing(self::add(2, self::overtakeOnce($shop, 'b')));
		$shop->queue(new BatchWork(new Work($late)), Shop::stamp('b'));
		$this->assertSame(['handled', self::REFUSED, 'handled'], $shop->consume());
		$this->assertSame([1, 1], $shop->counters());
	}

	public function testABatchWhoseCommitIsRefusedIsRetried(): void
	{
		$shop = $this->shop(settings: self::TRANSACTION);
		$shop->queue(new BatchWork(new Work(self::add(1))), Shop::stamp('a'));
		$shop->queue(new BatchWork(new Work(self::add(2, self::overtakeOnce($shop, 'b')))), Shop::stamp('b'));
		$this->assertSame([self::REFUSED, self::REFUSED, 'handled', 'handled'], $shop->consume());
		$this->assertSame([1, 1], $shop->counters());
	}

	/** @param bool|null $isFenced of the batch's first message; null: it has no lock */
	#[TestWith([null])]
	#[TestWith([false])]
	public function testARefusedCommitAlsoFailsTheUnfencedMessageThatBeganTheBatch(?bool $isFenced): void
	{
		$shop = $this->shop(settings: self::TRANSACTION);
		$shop->queue(new BatchWork(new Work(self::add(1))), ...($isFenced === null ? [] : [Shop::stamp('a', false)]));
		$shop->queue(new BatchWork(new Work(self::add(2, self::overtakeOnce($shop, 'b')))), Shop::stamp('b'));
		$fates = $shop->consume();
		$this->assertSame([[1, 1], [self::REFUSED, self::REFUSED, 'handled', 'handled']], [$shop->counters(), $fates]);
	}
}
