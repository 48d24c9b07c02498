<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use Cluster;
use Doctrine\DBAL\Exception\RetryableException;
use Doctrine\ORM\Exception\EntityManagerClosed;
use DomainException;
use LogicException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Common\Support\Holder;
use RedisLock\LostException;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\App\Entity\Card;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\Environment;
use RedisServer;
use stdClass;
use Symfony\Component\Messenger\Exception\DelayedMessageHandlingException;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Throwable;
use Watched;

require_once __DIR__ . '/../../../../tests/php/include/cluster.inc';
require_once __DIR__ . '/../../../../tests/php/include/sentinel.inc';

/** The contract of the service Fenced. */
#[Group('fence')]
final class FencedServiceTest extends FenceTestCase
{
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testItReloadsAndFlushes(string $driver): void
	{
		[$shop, $run, $counter] = $this->start($driver);
		$shop->other->exec('UPDATE counters SET n = 10');
		$this->assertSame([11, [11, 10]], [$run(fn () => ++$counter->n), $shop->counters()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testARejectedFlushIsALoss(string $driver): void
	{
		[$shop, $run, $counter] = $this->start($driver);
		$problem = $this->failureOf(fn () => $run(fn () => $shop->overtake() && ++$counter->n));
		$this->assertInstanceOf(LostException::class, $problem);
		$this->assertSame(['StaleFenceException', [0, 0]], [Shop::cause($problem), $shop->counters()]);
	}

	public function testTheDatabasesOwnConflictStaysRetryable(): void
	{
		[$shop, $run] = $this->start('sqlite');
		$work = static fn () => $shop->entities->wrapInTransaction(static function () use ($shop): void {
			$shop->entities->find(Counter::class, 2)->n++;
			$shop->overtake();
			$shop->service(Client::class)->forceRelease('a');
		});
		$this->assertInstanceOf(RetryableException::class, $this->failureOf(fn () => $run($work)));
	}

	public function testAnExceptionClosesTheEntityManager(): void
	{
		[$shop, $run, $counter] = $this->start();
		$problem = $this->failureOf(fn () => $run(fn () => ++$counter->n && throw new DomainException()));
		$this->assertInstanceOf(DomainException::class, $problem);
		$this->assertInstanceOf(EntityManagerClosed::class, $this->failureOf(fn () => $run(fn () => $this->fail())));
		$this->assertSame([0, 0], $shop->counters());
	}

	public function testABusyLockLeavesTheEntityManagerOpen(): void
	{
		[$shop, $run] = $this->start();
		$problem = $run(fn () => $this->failureOf(fn () => $run(fn () => $this->fail())));
		$this->assertInstanceOf(LockHeldElsewhereException::class, $problem);
		$this->assertTrue($shop->entities->isOpen());
	}

	public function testItRefusesAnOpenTransactionAndLeavesItUsable(): void
	{
		[$shop, $run, $counter] = $this->start();
		$problem = $shop->entities->wrapInTransaction(function () use ($run, $counter): ?Throwable {
			$counter->n++;
			return $this->failureOf(fn () => $run(fn () => $this->fail()));
		});
		$this->assertInstanceOf(LogicException::class, $problem);
		$this->assertStringContainsString('inside a transaction', $problem->getMessage());
		$this->assertSame([1, 0], $shop->counters());
	}

	#[TestWith(['preFlush'])]
	#[TestWith(['onFlush'])]
	#[TestWith(['postFlush'])]
	public function testItRefusesARunningFlush(string $event): void
	{
		[$shop, $run] = $this->start();
		self::listenOnce($shop, $event, fn () => $run(fn () => $this->fail()));
		$problem = $this->failureOf($shop->entities->flush(...));
		$this->assertInstanceOf(LogicException::class, $problem);
		$this->assertStringContainsString('during a flush', $problem->getMessage());
	}

	/** A flush of our own would repeat the deletion of the old links, and so delete the new one. */
	public function testARefusalInPostFlushKeepsARefilledCollection(): void
	{
		[$shop, $run] = $this->start();
		$shop->other->exec("INSERT INTO notes (id, body) VALUES (1, 'old'), (2, 'new')");
		$shop->other->exec('INSERT INTO cards (counter_id) VALUES (1)');
		$shop->other->exec('INSERT INTO card_notes VALUES (1, 1)');
		$notes = $shop->entities->find(Card::class, 1)->notes;
		$notes->clear();
		$notes->add($shop->entities->find(Note::class, 2));
		self::listenOnce($shop, 'postFlush', static fn () => $run(static fn () => null));
		$this->assertInstanceOf(LogicException::class, $this->failureOf($shop->entities->flush(...)));
		$this->assertSame([2], $shop->column('SELECT note_id FROM card_notes'));
	}

	public function testItRefusesAConnectionWithoutAutoCommitAndAGenerator(): void
	{
		[$shop, $run] = $this->start();
		$this->assertStringContainsString('generator', $this->failureOf(fn () => $run(fn () => yield))->getMessage());
		$shop->db->close();
		$shop->db->setAutoCommit(false);
		$this->expectExceptionMessage('auto_commit');
		$run($this->fail(...));
	}

	#[TestWith(['a'])]
	#[TestWith(['b'])]
	public function testTwoLocksWriteTogetherOrNotAtAll(string $lost): void
	{
		[$shop, $run, $from] = $this->start('pgsql');
		$transfer = static fn (Closure $meanwhile) => $run(static fn () => $shop->service('fenced')->run(
			'b',
			static function () use ($shop, $from, $meanwhile): void {
				$from->n--;
				$shop->entities->find(Counter::class, 2)->n++;
				$meanwhile();
			},
		));
		$transfer(static fn () => null);
		$problem = $this->failureOf(static fn () => $transfer(static fn () => $shop->overtake($lost)));
		$this->assertInstanceOf(LostException::class, $problem);
		$this->assertSame([-1, 1], $shop->counters());
	}

	public function testTheLossOfTheOuterLockStopsTheInnerCallbackAtACheckpoint(): void
	{
		[$shop, $run] = $this->start();
		$steps = [];
		$inner = static function (MessageLock $outer) use ($shop, &$steps): void {
			$shop->service(Client::class)->forceRelease('a');
			$steps[] = $outer->renew() ? 'held' : 'lost';
			$shop->db->fetchOne('SELECT 1');
			$steps[] = 'after the query';
		};
		$outer = static fn (MessageLock $lock) => $shop->service('fenced')->run('b', static fn () => $inner($lock));
		$this->assertInstanceOf(LostException::class, $this->failureOf(static fn () => $run($outer)));
		$this->assertSame(['lost'], $steps);
	}

	public function testATransactionThatTheCallbackLeftOpenIsStillChecked(): void
	{
		[$shop, $run, $counter] = $this->start('pgsql');
		$run(static function () use ($shop, $counter): void {
			$shop->db->beginTransaction();
			$counter->n++;
		});
		$shop->other->exec('UPDATE redislock_fences SET fence = fence + 1');
		$this->assertRefused($shop->db->commit(...));
		$this->assertSame([0, 0], $shop->counters());
	}

	public function testOnceSkipsCommittedWork(): void
	{
		[$shop, $run, $counter] = $this->start();
		$once = static fn (MessageLock $lock): bool => $lock->once('id', static fn () => $counter->n++);
		$this->assertSame([true, false, [1, 0]], [$run($once), $run($once), $shop->counters()]);
	}

	public function testTheLossOfADeferredMessageIsNotOurs(): void
	{
		[$shop, $run, $counter] = $this->start();
		$deferred = new Work(static fn () => throw new LostException());
		$problem = $this->failureOf(static fn () => $run(static function () use ($shop, $counter, $deferred): void {
			$counter->n++;
			$shop->dispatch($deferred, new DispatchAfterCurrentBusStamp());
		}));
		$this->assertSame([DelayedMessageHandlingException::class, [1, 0]], [$problem::class, $shop->counters()]);
	}

	public function testAHandlerTransfersUnderTwoLocksOnceDespiteItsRetry(): void
	{
		[$shop] = $this->start();
		$fenced = $shop->service('fenced');
		$move = static function () use ($shop): void {
			$shop->entities->find(Counter::class, 1)->n -= 5;
			$shop->entities->find(Counter::class, 2)->n += 5;
		};
		$attempts = 0;
		$shop->queue(new Work(static function () use ($fenced, $move, &$attempts): void {
			$fenced->run('a', fn () => $fenced->run('b', fn (MessageLock $lock) => $lock->once('transfer', $move)));
			if (++$attempts === 1) {
				throw new DomainException('after the transfer');
			}
		}));
		$this->assertSame([['DomainException', 'handled'], [-5, 5]], [$shop->consume(), $shop->counters()]);
	}

	public function testTheHoldersLabelIsThePlaceOfTheCallback(): void
	{
		[$shop, $run] = $this->start();
		$line = __LINE__ + 1;
		$label = $run(static fn (): ?string => Holder::find($shop->service(Client::class), 'a')?->label);
		$this->assertSame("FencedServiceTest.php:$line", $label);
	}

	public function testALossAfterTheWorkIsOnlyLoggedAndNamesTheCallback(): void
	{
		[$shop, $run] = $this->start();
		$line = __LINE__ + 1;
		$this->assertTrue($run(static fn (): bool => $shop->service(Client::class)->forceRelease('a')));
		$warning = $shop->service('logger')->first('Callback {callback}: lock "{lock}" was lost before the callback');
		$this->assertSame("FencedServiceTest.php:$line", $warning['context']['callback'] ?? null);
	}

	#[Group('with-the-extension')]
	#[TestWith(['cluster'])]
	#[TestWith(['sentinel'])]
	#[TestWith(['quorum'])]
	public function testOnEachDeployment(string $deployment): void
	{
		$servers = match ($deployment) {
			'cluster' => new Cluster(),
			'sentinel' => new Watched(),
			'quorum' => [RedisServer::start(), RedisServer::start(), RedisServer::start()],
		};
		$dsns = array_map(static fn (object $one): string => $one->dsn(), is_array($servers) ? $servers : [$servers]);
		[$shop, $run, $counter] = $this->start();
		// The client is only created for the first lock.
		Environment::export(['REDISLOCK_DSN' => implode(',', $dsns)]);
		if ($deployment === 'quorum') {
			$shop->service(Client::class)->initializeQuorum();
		}
		$busy = $run(fn () => [++$counter->n, $this->failureOf(fn () => $run($this->fail(...)))][1]);
		$lost = $this->failureOf(static fn () => $run(static fn () => $shop->overtake() && ++$counter->n));
		$this->assertInstanceOf(LockHeldElsewhereException::class, $busy);
		$this->assertInstanceOf(LostException::class, $lost);
		$this->assertSame([1, 0], $shop->counters());
		$this->assertSame('0', Redis::shared()->command('DBSIZE'), 'the usual server was not used');
	}

	#[TestWith([['messenger' => false], 'needs symfony/messenger'])]
	#[TestWith([['fence_writes' => false, 'messenger' => ['checkpoints' => false]], 'needs a connection in'])]
	public function testOnlyAnApplicationThatUsesItLearnsWhatIsMissing(array $settings, string $error): void
	{
		$this->shop('sqlite', ['redislock' => $settings]);
		$this->expectExceptionMessage($error);
		$this->shop('sqlite', ['redislock' => $settings, 'fenced' => true]);
	}

	public function testTheApplicationCanDefineTheServiceItself(): void
	{
		$shop = $this->shop('sqlite', ['fenced' => true, 'double' => stdClass::class]);
		$this->assertInstanceOf(stdClass::class, $shop->service('fenced'));
	}

	public function testAUnitTestCanReplaceIt(): void
	{
		$fenced = $this->createStub(Fenced::class);
		$fenced->method('run')->willReturnCallback(fn (string $name, callable $callback) => $callback());
		$this->assertSame(1, $fenced->run('a', fn () => 1, wait: 5));
	}

	private static function listenOnce(Shop $shop, string $event, Closure $work): void
	{
		$shop->entities->getEventManager()->addEventListener($event, new class ([$work]) {
			public function __construct(private array $pending)
			{
			}

			public function __call(string $event, array $arguments): void
			{
				array_pop($this->pending)?->__invoke();
			}
		});
	}

	/** @return array{Shop, Closure, Counter} */
	private function start(string $driver = 'sqlite'): array
	{
		$shop = $this->shop($driver, ['fenced' => true]);
		$run = fn (Closure $work) => $shop->service('fenced')->run('a', $work, wait: 0);
		return [$shop, $run, $shop->entities->find(Counter::class, 1)];
	}
}
