<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use Doctrine\DBAL\Connection;
use Fiber;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\BatchWork;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RuntimeException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\HandlerArgumentsStamp;
use Symfony\Component\Messenger\Stamp\NoAutoAckStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** Synchronous messages, and the middleware of the application around them. */
#[Group('fence')]
final class DispatchTest extends FenceTestCase
{
	private const BUS = ['middleware' => ['outer', 'doctrine_transaction', 'inner']];
	private const LISTED = ['middleware' => ['redislock.messenger_middleware', 'doctrine_transaction', 'inner']];

	#[TestWith([true])]
	#[TestWith([false])]
	public function testOnMySqlTheLockComesBeforeTheSnapshotOfAMiddleware(bool $writesFirst): void
	{
		$shop = $this->shop('mysql', self::BUS);
		$add = 'UPDATE counters SET n = n + 10 WHERE id = 1';
		$rival = $shop->service(Client::class)->lock('a');
		$shop->service('inner')->around = static function ($envelope, $next) use ($shop, $writesFirst, $add, $rival) {
			if ($writesFirst) {
				$shop->db->insert('notes', ['body' => 'audit']);
			}
			$shop->db->fetchOne('SELECT n FROM counters');
			if (!$writesFirst) {
				$shop->db->insert('notes', ['body' => 'audit']);
			}
			if ($rival->acquire() !== null) {
				if ($shop->other->exec($add)) {
					$rival->release();
				}
			}
			return $next($envelope);
		};
		$isCurrent = static fn (Connection $db): bool =>
			$db->fetchFirstColumn('SELECT n FROM counters ORDER BY id') === $shop->counters();
		$this->assertTrue($shop->handle($isCurrent, Shop::stamp('a', false)));
		$this->assertSame(['audit'], $shop->notes());
		$this->assertNotNull($rival->acquire());
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testMiddlewareThatIsListedAfterTheLockRunsUnderIt(bool $isFenced): void
	{
		$shop = $this->shop(settings: self::LISTED);
		$rival = $shop->service(Client::class)->lock('a');
		$shop->service('inner')->around = function (Envelope $envelope, Closure $next) use ($rival): Envelope {
			$this->assertNull($rival->acquire());
			return $next($envelope);
		};
		$shop->handle(static fn (Connection $db) => $db->insert('notes', ['body' => 'x']), Shop::stamp('a', $isFenced));
		$this->assertSame(['x'], $shop->notes());
		$this->assertNotNull($rival->acquire());
	}

	#[TestWith(['mysql', self::BUS])]
	#[TestWith(['pgsql', self::LISTED])]
	public function testALockThatWasTriedEarlyStopsOnlyAMessageThatIsNotSent(string $driver, array $bus): void
	{
		$shop = $this->shop($driver, $bus);
		$rival = $shop->service(Client::class)->lock('a');
		$route = ['async'];
		$shop->service('inner')->around = static function ($envelope, $next) use ($shop, $rival, &$route): Envelope {
			$shop->db->insert('notes', ['body' => $shop->db->fetchOne('SELECT COUNT(*) FROM notes')]);
			if ($rival->isHeld()) {
				$rival->release();
			}
			return $next($envelope->with(new TransportNamesStamp($route)));
		};
		$send = fn () => $shop->dispatch(new Work(fn () => $this->fail('It ran.')), new LockStamp('a', minHold: 600.0));
		$send();
		$this->assertNotNull($rival->acquire());
		$send();
		$this->assertSame([2], $shop->column('SELECT COUNT(*) FROM messenger_messages'));
		$route = [];
		$this->assertNotNull($rival->acquire());
		$this->assertSame('LockHeldElsewhereException', Shop::cause($this->failureOf($send)));
	}

	#[TestWith([[]])]
	#[TestWith([['sync']])]
	public function testTheFlushOfTheBusIsFenced(array $route): void
	{
		$shop = $this->shop(settings: self::BUS);
		$shop->service('inner')->around = static function (Envelope $envelope, Closure $next) use ($shop): Envelope {
			$handled = $next($envelope);
			if ($envelope->last(ReceivedStamp::class) === null) {
				$shop->entities->find(Counter::class, 1)->n++;
				$shop->overtake();
			}
			return $handled;
		};
		$stamps = [Shop::stamp(), new TransportNamesStamp($route)];
		$this->assertRefused(static fn () => $shop->dispatch(new Work(), ...$stamps));
		$this->assertSame([[0, 0], false], [$shop->counters(), $shop->db->isTransactionActive()]);
	}

	public function testALossAfterTheHandlerStopsTheCommitOfTheBus(): void
	{
		$shop = $this->shop(settings: self::BUS);
		$shop->service('inner')->around = static function (Envelope $envelope, Closure $next) use ($shop): Envelope {
			$handled = $next($envelope);
			$shop->service(Client::class)->forceRelease('a');
			$handled->last(HandlerArgumentsStamp::class)
				->getAdditionalArguments()[0]->renew();
			return $handled;
		};
		$write = static fn (Connection $db) => $db->insert('notes', ['body' => 'late']);
		$problem = $this->failureOf(static fn () => $shop->handle($write, Shop::stamp('a', false)));
		$this->assertSame(['LostException', []], [Shop::cause($problem), $shop->notes()]);
	}

	public function testMessagesOfOneTransactionPassTheirLockOn(): void
	{
		$shop = $this->shop(settings: self::BUS);
		$locks = $shop->service(Client::class);
		$shop->dispatch(new Work(function () use ($shop, $locks): void {
			$add = static fn (Connection $db): int =>
				$db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = 1') * $locks->inspect('a')['fence'];
			$first = $shop->handle($add);
			$this->assertNull($locks->lock('a')->acquire());
			$this->assertGreaterThan($first, $shop->handle($add));
		}));
		$this->assertSame([[2, 0], false], [$shop->counters(), $locks->inspect('a')['held']]);
	}

	public function testAMinimumHoldThatIsOverDoesNotStopTheNextMessageOfTheTransaction(): void
	{
		$shop = $this->shop(settings: self::BUS);
		$ran = [];
		$work = new Work(static function () use ($shop, &$ran): void {
			$shop->handle(static fn () => usleep(2000), new LockStamp('a', minHold: 0.001));
			$ran[] = $shop->handle(static fn (): string => 'second', new LockStamp('a', minHold: 600.0));
			$ran[] = $shop->handle(static fn (): string => 'third', new LockStamp('a'));
		});
		$problem = $this->failureOf(static fn () => $shop->dispatch($work));
		$this->assertSame([['second'], 'LockHeldElsewhereException'], [$ran, Shop::cause($problem)]);
	}

	public function testAFencedBatchWhoseCommitFailsIsRetried(): void
	{
		$shop = $this->shop(settings: self::BUS);
		$runs = 0;
		foreach (['a', 'b'] as $name) {
			$shop->queue(new BatchWork(new Work(static function (Connection $db) use ($name, &$runs): void {
				$db->insert('notes', ['body' => $name]);
				if (++$runs === 2) {
					$db->setRollbackOnly();
				}
			})), Shop::stamp($name));
		}
		$shop->consume();
		$this->assertSame([['a', 'b'], 4], [$shop->notes(), $runs]);
	}

	public function testFibersThatEndOutOfOrderDoNotSwallowALaterAcknowledgement(): void
	{
		$shop = $this->shop();
		$fibers = [];
		foreach (['a', 'b'] as $name) {
			$fibers[] = $fiber = new Fiber($shop->handle(...));
			$fiber->start(static fn () => Fiber::suspend(), Shop::stamp($name));
		}
		foreach ($fibers as $fiber) {
			$fiber->resume();
		}
		$problems = [];
		$ack = new AckStamp(static function (Envelope $envelope, mixed $problem) use (&$problems): void {
			$problems[] = $problem;
		});
		$waiting = $shop->dispatch(new BatchWork(new Work()), Shop::stamp('c'), new ReceivedStamp('async'), $ack);
		$waiting->last(NoAutoAckStamp::class)->getHandlerDescriptor()->getBatchHandler()->flush(true);
		$this->assertSame([[null], false], [$problems, $shop->service(Client::class)->inspect('c')['held']]);
	}

	public function testAMessageThatAMiddlewareDispatchesKeepsItsLockUntilTheCommit(): void
	{
		$shop = $this->shop(settings: self::BUS);
		$rival = $shop->service(Client::class)->lock('b', 600.0);
		$read = null;
		$tryToRead = static function () use ($shop, $rival, &$read): void {
			$read ??= $rival->acquire() === null ? null : $shop->counters()[0];
		};
		$outer = new Work($tryToRead);
		$shop->service('inner')->around = static function (Envelope $envelope, Closure $next) use ($shop, $outer) {
			if ($envelope->getMessage() === $outer) {
				$add = static fn (Connection $db) => $db->executeStatement('UPDATE counters SET n = n + 1');
				$shop->handle($add, Shop::stamp('b', false));
			}
			return $next($envelope);
		};
		$shop->dispatch($outer);
		$tryToRead();
		$shop->other->exec("UPDATE counters SET n = $read + 1");
		$this->assertSame([2, true], [$shop->counters()[0], $rival->release()]);
	}

	public function testWithoutATransactionANestedMessageReleasesAtOnce(): void
	{
		$shop = $this->shop();
		$shop->dispatch(new Work(function () use ($shop): void {
			$shop->handle(static fn () => null);
			$this->assertFalse($shop->service(Client::class)->inspect('a')['held']);
		}));
	}

	public function testWorkThatIsRolledBackHasNoMinimumHold(): void
	{
		$shop = $this->shop(settings: self::BUS);
		$this->failureOf(static fn () => $shop->dispatch(new Work(static function () use ($shop): void {
			$shop->handle(static fn () => null, new LockStamp('a', minHold: 600.0));
			throw new RuntimeException('it fails');
		})));
		$this->assertFalse($shop->service(Client::class)->inspect('a')['held']);
	}

	public function testAnEarlierMiddlewareMayAddTheStampAndRepeatTheHandler(): void
	{
		$shop = $this->shop(settings: ['middleware' => ['outer', ...self::LISTED['middleware']]]);
		$shop->service('outer')->around = static function (Envelope $envelope, Closure $next): Envelope {
			if ($envelope->last(TransportNamesStamp::class) && !$envelope->last(ReceivedStamp::class)) {
				return $next($envelope);
			}
			$next($envelope->with(Shop::stamp()));
			return $next($envelope->with(Shop::stamp()));
		};
		$held = [];
		$work = new Work(static function () use ($shop, &$held): void {
			$held[] = $shop->service(Client::class)->inspect('a')['held'];
		});
		$shop->dispatch($work);
		$shop->queue($work);
		$this->assertSame(['handled'], $shop->consume());
		$this->assertSame([true, true, true, true], $held);
		$this->assertFalse($shop->service(Client::class)->inspect('a')['held']);
	}

	public function testABusThatListsTheMiddleware(): void
	{
		$shop = $this->shop(settings: ['middleware' => ['outer', 'redislock.messenger_middleware', 'inner']]);
		$seen = [];
		foreach (['outer', 'inner'] as $place) {
			$shop->service($place)->around = static function ($envelope, $next) use ($shop, $place, &$seen): Envelope {
				$handled = $next($envelope);
				$seen[$place][] = $shop->service(Client::class)->inspect('a')['held'];
				return $handled;
			};
		}
		$shop->handle(static fn () => null);
		$shop->queue(new Work(), Shop::stamp());
		$this->assertSame(['handled'], $shop->consume());
		$this->assertSame(['inner' => [true, false, true], 'outer' => [false, false, false]], $seen);
	}

	public function testABusThatSendsBeforeItsTransactionLocksBeforeIt(): void
	{
		$shop = $this->shop(settings: [
			'middleware' => ['send_message', 'outer', 'doctrine_transaction', 'handle_message'],
			'messenger' => ['buses' => ['bus' => ['default_middleware' => false]]],
		]);
		$shop->service('outer')->around = function (Envelope $envelope, Closure $next) use ($shop): Envelope {
			$this->assertTrue($shop->service(Client::class)->inspect('a')['held']);
			return $next($envelope);
		};
		$this->assertSame(7, $shop->handle(static fn (): int => 7));
	}

	public function testASynchronousBatchHandlerGivesItsResult(): void
	{
		$handled = $this->shop()->dispatch(new BatchWork(new Work(static fn (): string => 'done')), Shop::stamp());
		$results = array_map(static fn (HandledStamp $one) => $one->getResult(), $handled->all(HandledStamp::class));
		$this->assertSame(['done'], $results);
	}

	#[Group('since-symfony-7')]
	#[TestWith([[]])]
	#[TestWith([['sync']])]
	public function testAMessageThatFoundItsLockHeldIsNoDuplicate(array $route): void
	{
		$shop = $this->shop(settings: ['lock' => 'redislock']);
		($other = $shop->service(Client::class)->lock('a'))->acquire();
		$stamps = [Shop::stamp(), new TransportNamesStamp($route)];
		$send = static fn (): Envelope => $shop->dispatch(new Work(), new DeduplicateStamp('once'), ...$stamps);
		$this->assertSame('LockHeldElsewhereException', Shop::cause($this->failureOf($send)));
		$other->release();
		$this->assertNotNull($send()->last(HandledStamp::class));
	}
}
