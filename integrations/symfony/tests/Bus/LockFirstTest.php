<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus;

use Closure;
use Doctrine\DBAL\Connection;
use DomainException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Messenger\ContentionStamp;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use ReflectionProperty;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\SendMessageToTransportsEvent;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** A synchronous message has its lock before the middleware, which may still queue it or change its options. */
#[Group('fence')]
final class LockFirstTest extends FenceTestCase
{
	private const BUS = ['middleware' => ['outer', 'doctrine_transaction', 'inner']];

	/** @param Closure(Envelope): ?Envelope $before runs in the first pass through that middleware */
	private static function before(Shop $shop, string $place, Closure $before): void
	{
		$shop->service($place)->around = static fn (Envelope $envelope, Closure $next): Envelope =>
			$next($envelope->last(ReceivedStamp::class) === null ? $before($envelope) ?? $envelope : $envelope);
	}

	private static function isHeld(Shop $shop, string $name = 'a'): bool
	{
		return $shop->service(Client::class)->inspect($name)['held'];
	}

	#[TestWith([[], false])]
	#[TestWith([[], true])]
	#[TestWith([['sync'], false])]
	#[TestWith([['sync'], true])]
	#[TestWith([['async', 'sync'], true])]
	public function testOneAcquisitionCoversTheMiddlewareAndTheHandler(array $route, bool $isFenced): void
	{
		$shop = $this->shop(settings: self::BUS);
		foreach ([false, true] as $dropIfHeld) {
			$seen = [];
			$look = static function () use ($shop, &$seen): void {
				$lock = $shop->service(Client::class)->inspect('a');
				$seen[] = [$lock['held'], $lock['fence']];
			};
			self::before($shop, 'outer', $look);
			$stamp = new LockStamp('a', dropIfHeld: $dropIfHeld, fenceWrites: $isFenced);
			$shop->dispatch(new Work($look), $stamp, new TransportNamesStamp($route));
			$this->assertSame([[true, $seen[0][1]], [true, $seen[0][1]], false], [...$seen, self::isHeld($shop)]);
		}
	}

	#[TestWith([[]])]
	#[TestWith([['sync']])]
	public function testAMiddlewareSeesTheSendersEntitiesUpToDate(array $route): void
	{
		$shop = $this->shop(settings: self::BUS);
		$counter = $shop->entities->find(Counter::class, 1);
		$shop->other->exec('UPDATE counters SET n = 200');
		self::before($shop, 'outer', fn () => $this->assertSame(200, $counter->n));
		$shop->dispatch(new Work(), Shop::stamp(), new TransportNamesStamp($route));
	}

	#[TestWith([[]])]
	#[TestWith([['sync']])]
	public function testOnMySqlAMiddlewareMayReadAndWrite(array $route): void
	{
		$shop = $this->shop('mysql', self::BUS);
		self::before($shop, 'inner', static function () use ($shop): void {
			$shop->db->insert('notes', ['body' => $shop->db->fetchOne('SELECT COUNT(*) FROM notes')]);
		});
		$shop->dispatch(new Work(), Shop::stamp(), new TransportNamesStamp($route));
		$shop->dispatch(new Work(), Shop::stamp('a', false), new TransportNamesStamp($route));
		$this->assertSame(['0', '1'], $shop->notes());
	}

	public function testTheWritesOfAMiddlewareAreFenced(): void
	{
		$shop = $this->shop(settings: self::BUS);
		self::before($shop, 'outer', static function () use ($shop): void {
			$shop->overtake();
			$shop->db->insert('notes', ['body' => 'late']);
		});
		$this->assertRefused(fn () => $shop->handle(fn () => $this->fail('It ran.')));
		$this->assertSame([[], false], [$shop->notes(), self::isHeld($shop)]);
	}

	/** A later message finds the tenant's entities still loaded, while the connection is back at the default. */
	#[TestWith(['sqlite', true])]
	#[TestWith(['sqlite', false])]
	#[TestWith(['pgsql', true])]
	#[TestWith(['pgsql', false])]
	#[TestWith(['mysql', true])]
	public function testAMiddlewareMaySwitchTheTenant(string $driver, bool $hasDefaultFences): void
	{
		$shop = $this->shop($driver, self::BUS + ($hasDefaultFences ? [] : ['redislock' => ['fence_writes' => true]]));
		[$enter, $leave, $remove] = self::tenant($shop);
		$switch = (object) ['clears' => true];
		$shop->service('outer')->around = static function ($envelope, $next) use ($shop, $switch, $enter, $leave) {
			$enter();
			if ($switch->clears) {
				$shop->entities->clear();
			}
			try {
				return $next($envelope);
			} finally {
				$leave();
			}
		};
		try {
			$enter();
			$shop->db->executeStatement('CREATE TABLE counters (id INT, n INT)');
			$shop->db->insert('counters', ['id' => 1, 'n' => 1000]);
			$shop->db->insert('counters', ['id' => 3, 'n' => 30]);
			Schema::create($shop->db->getNativeConnection());
			$rows = $shop->db->fetchOne('SELECT COUNT(*) FROM redislock_fences');
			$leave();
			if (!$hasDefaultFences) {
				$shop->dropTables('redislock_fences');
			}
			$increment = static fn (): int => ++$shop->entities->find(Counter::class, 1)->n;
			$seen = [$shop->handle($increment), $shop->handle($increment)];
			if ($hasDefaultFences) {
				// The entity has been reloaded from the default database before the switch.
				$switch->clears = false;
				$problem = $this->failureOf(static fn () => $shop->handle($increment));
				$this->assertStringContainsString('has switched databases', $problem->getMessage());
			}
			$enter();
			$stored = $shop->db->fetchFirstColumn('SELECT n FROM counters ORDER BY id');
			$claims = $shop->db->fetchOne('SELECT COUNT(*) FROM redislock_fences') - $rows;
			$this->assertSame([[1001, 1002], [1002, 30], 1, [0, 0]], [$seen, $stored, $claims, $shop->counters()]);
		} finally {
			$shop->db->close();
			$remove();
		}
	}

	/** @return array{Closure, Closure, Closure} to enter an empty database, to leave it and to remove it */
	private static function tenant(Shop $shop): array
	{
		if ($shop->driver === 'sqlite') {
			[$default, $path] = [$shop->db->getParams(), "$shop->folder/tenant.sqlite"];
			$use = static function (array $parameters) use ($shop): void {
				$shop->db->close();
				(new ReflectionProperty(Connection::class, 'params'))->setValue($shop->db, $parameters);
			};
			return [fn () => $use(['path' => $path] + $default), fn () => $use($default), fn () => unlink($path)];
		}
		[$use, $default, $drop] = $shop->driver === 'pgsql'
			? ['SET search_path TO', 'public', 'DROP SCHEMA tenant CASCADE']
			: ['USE', 'shop', 'DROP SCHEMA tenant'];
		$shop->other->exec('CREATE SCHEMA tenant');
		return [
			fn () => $shop->db->executeStatement("$use tenant"),
			fn () => $shop->db->executeStatement("$use $default"),
			fn () => $shop->other->exec($drop),
		];
	}

	public function testAMessageThatAMiddlewareEndsHasNoMinimumHold(): void
	{
		$shop = $this->shop(settings: self::BUS);
		$send = static fn (): Envelope => $shop->dispatch(new Work(), new LockStamp('a', minHold: 600.0));
		self::before($shop, 'inner', static fn () => throw new DomainException('not enough money'));
		$this->assertSame(['DomainException', false], [Shop::cause($this->failureOf($send)), self::isHeld($shop)]);
		$shop->service('inner')->around = static fn (Envelope $envelope): Envelope => $envelope;
		$send();
		$this->assertFalse(self::isHeld($shop));
	}

	/** The worker's claim would get the commit of a fenced sender refused, so that one keeps the lock until then. */
	#[TestWith([false])]
	#[TestWith([true])]
	public function testAMessageThatAMiddlewareQueues(bool $isFenced): void
	{
		$shop = $this->shop(settings: self::BUS);
		self::before($shop, 'inner', static function (Envelope $envelope) use ($shop): Envelope {
			$shop->db->insert('notes', ['body' => 'sent']);
			return $envelope->with(new TransportNamesStamp('async'));
		});
		$whileSending = null;
		$look = static function () use ($shop, &$whileSending): void {
			$whileSending = self::isHeld($shop);
		};
		$shop->service('event_dispatcher')->addListener(SendMessageToTransportsEvent::class, $look, -100);
		$work = new Work(static fn (Connection $db) => $db->insert('notes', ['body' => 'handled']));
		$shop->dispatch($work, new LockStamp('a', minHold: 600.0, fenceWrites: $isFenced));
		$this->assertSame([$isFenced, false, ['sent']], [$whileSending, self::isHeld($shop), $shop->notes()]);
		$this->assertSame([['handled'], ['handled', 'sent']], [$shop->consume(), $shop->notes()]);
	}

	#[TestWith([[]])]
	#[TestWith([['sync']])]
	public function testADroppedMessageDoesNotLookRequeued(array $route): void
	{
		$shop = $this->shop('sqlite');
		($other = $shop->service(Client::class)->lock('a'))->acquire();
		$work = new Work(fn () => $this->fail('It ran.'));
		$dropped = $shop->dispatch($work, new LockStamp('a', dropIfHeld: true), new TransportNamesStamp($route));
		$this->assertSame([null, true], [$dropped->last(ContentionStamp::class), $other->release()]);
	}

	public function testAWorkerDropsNoMessageBecauseOfItsSendersLock(): void
	{
		$shop = $this->shop(settings: ['middleware' => ['outer']]);
		$queued = static fn (): int => $shop->column('SELECT COUNT(*) FROM messenger_messages')[0];
		$shop->service('outer')->around = static function (Envelope $envelope) use ($shop): Envelope {
			$shop->service('messenger.transport.async')->send($envelope);
			$shop->consume();
			return $envelope;
		};
		$stamp = new LockStamp('a', dropIfHeld: true);
		$shop->dispatch(new Work(), $stamp);
		$this->assertSame(1, $queued());

		$shop->reset();
		self::before($shop, 'outer', static fn (Envelope $one) => $one->with(new TransportNamesStamp('async')));
		$shop->dispatch(new Work(fn () => $this->fail('It ran.')), $stamp);
		($other = $shop->service(Client::class)->lock('a', label: 'a handler'))->acquire();
		$shop->consume();
		$this->assertSame([0, true], [$queued(), $other->release()], 'any other holder makes it drop the message');

		$shop->service('outer')->around = null;
		$this->assertNull($shop->dispatch(new Work(), $stamp)->last(ContentionStamp::class));
	}

	public function testAMiddlewareMayRemoveTheStamp(): void
	{
		$shop = $this->shop(settings: self::BUS);
		self::before($shop, 'outer', static fn (Envelope $one): Envelope => $one->withoutAll(LockStamp::class));
		$this->assertFalse($shop->handle(static fn (): bool => self::isHeld($shop), Shop::stamp('a', false)));
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testAMiddlewareMayChangeTheOptionsOfTheLock(string $driver): void
	{
		$shop = $this->shop($driver, self::BUS);
		self::before($shop, 'inner', static function (Envelope $envelope) use ($shop): Envelope {
			$shop->db->insert('notes', ['body' => $shop->db->fetchOne('SELECT COUNT(*) FROM notes')]);
			return $envelope->with(new LockStamp('a', 3600.0, minHold: 600.0, fenceWrites: true));
		});
		$shop->handle(static fn (Connection $db) => $db->insert('notes', ['body' => 'handler']));
		$this->assertSame([['0', 'handler'], true], [$shop->notes(), self::isHeld($shop)]);
	}

	public function testAMiddlewareMayDispatchItsMessageAnew(): void
	{
		$shop = $this->shop(settings: ['middleware' => ['outer']]);
		$stamp = new LockStamp('a', minHold: 600.0, dropIfHeld: true);
		foreach ([['async'], []] as $route) {
			$shop->service('outer')->around = static function (Envelope $envelope) use ($shop, $stamp, $route) {
				$shop->service('outer')->around = null;
				$handled = $shop->dispatch($envelope->getMessage(), $stamp, new TransportNamesStamp($route));
				$shop->consume();
				return $handled;
			};
			$shop->dispatch(new Work(static fn (Connection $db) => $db->insert('notes', ['body' => 'ran'])), $stamp);
			$outcome = [$shop->column('SELECT COUNT(*) FROM messenger_messages'), $shop->notes(), self::isHeld($shop)];
			$this->assertSame($route === [] ? [[0], ['ran'], true] : [[1], [], false], $outcome);
			$shop->reset();
		}
	}

	#[TestWith([true, true])]
	#[TestWith([true, false])]
	#[TestWith([false, true])]
	public function testAMiddlewareMayFirstDispatchAMessageWithTheSameLock(bool $isFenced, bool $isInnerFenced): void
	{
		$shop = $this->shop(settings: self::BUS);
		$inner = new Work(function (Connection $db) use ($shop): void {
			$db->insert('notes', ['body' => 'inner']);
			$problem = $this->failureOf(static fn () => $shop->handle(static fn () => null));
			$this->assertSame('LockHeldElsewhereException', Shop::cause($problem), 'a handler cannot');
		});
		$outer = new Work(function (Connection $db) use ($shop): void {
			$this->assertTrue(self::isHeld($shop));
			$db->insert('notes', ['body' => 'outer']);
		});
		self::before($shop, 'inner', function (Envelope $envelope) use ($shop, $inner, $outer, $isInnerFenced): void {
			if ($envelope->getMessage() === $outer) {
				$shop->db->insert('notes', ['body' => 'middleware']);
				$shop->dispatch($inner, Shop::stamp('a', $isInnerFenced));
				$this->assertTrue(self::isHeld($shop));
			}
		});
		if (method_exists($shop->db, 'getEventManager')) {
			// DBAL 3 cannot commit after a nested rollback without this.
			$shop->db->setNestTransactionsWithSavepoints(true);
		}
		$shop->dispatch($outer, Shop::stamp('a', $isFenced));
		$this->assertSame([['inner', 'middleware', 'outer'], false], [$shop->notes(), self::isHeld($shop)]);
	}

	#[TestWith([[]])]
	#[TestWith([['sync']])]
	public function testARefusalInANestedTransactionLeavesNoneOpen(array $route): void
	{
		$shop = $this->shop('sqlite', self::BUS);
		self::before($shop, 'outer', static function () use ($shop): void {
			$shop->overtake();
		});
		if (method_exists($shop->db, 'getEventManager')) {
			$shop->db->setNestTransactionsWithSavepoints(true);
		}
		$work = new Work(static fn (Connection $db) => $db->transactional(
			static fn () => $db->insert('notes', ['body' => 'late']),
		));
		$this->assertRefused(static fn () => $shop->dispatch($work, Shop::stamp(), new TransportNamesStamp($route)));
		$this->assertSame([0, []], [$shop->db->getTransactionNestingLevel(), $shop->notes()]);
	}
}
