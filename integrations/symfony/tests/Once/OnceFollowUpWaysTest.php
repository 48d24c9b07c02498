<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use DomainException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Pdo\Unfenced;
use RedisLock\Symfony\Tests\Fence\App\Entity\Note;
use RedisLock\Symfony\Tests\Fence\App\Traced;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Messenger\BatchDispatcher;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\MessageSentToTransportsEvent;
use Symfony\Component\Messenger\Event\SendMessageToTransportsEvent;
use Symfony\Component\Messenger\Stamp\ChainStamp;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** However a callback sends a deduplicated follow-up, the retry leaves it once: as a message, or as a note. */
#[Group('fence')]
#[Group('since-symfony-7')]
final class OnceFollowUpWaysTest extends FenceTestCase
{
	private const NOTE = "INSERT INTO notes (body) VALUES ('follow-up')";

	private const OUTBOX = ['transports' => ['broker' => ['dsn' => 'in-memory://', 'outbox' => 'async']]];

	/** @return iterable<string, array{array<string, mixed>, Closure(Shop): mixed}> the settings, and the dispatch */
	public static function ways(): iterable
	{
		$to = static fn (string ...$names) => static fn (Shop $shop) => $shop->dispatch(self::followUp(...$names));
		$send = $to('async');
		// In place of an unknown transport, which keeps its messages in the database.
		$own = static fn (Closure $store) => [['traced' => 'discard'], static function (Shop $shop) use ($store, $to) {
			$shop->service(Traced::class)->before = static fn () => $store($shop);
			$to('discard')($shop);
		}];
		yield 'a decorated transport' => [['traced' => 'async'], $send];
		yield 'two transports' => [[], $to('discard', 'async')];
		yield 'a transport that inserts' => $own(static fn (Shop $shop) => $shop->db->executeStatement(self::NOTE));
		yield 'a transport that persists' => $own(static fn (Shop $shop) => $shop->entities->persist(new Note('a')));
		yield 'a transport that calls a function' => $own(static fn (Shop $shop) =>
			$shop->db->fetchOne('SELECT enqueue_note()'));
		yield 'a middleware that stores it' => [['middleware' => ['inner']], static function (Shop $shop) use ($send) {
			$shop->service('inner')->around = static fn (Envelope $envelope) =>
				[$shop->db->executeStatement(self::NOTE), $envelope][1];
			$send($shop);
		}];
		$middleware = ['outer', 'deduplicate_middleware', 'send_message'];
		$bus = ['messenger' => ['buses' => ['bus' => ['default_middleware' => false]]], 'middleware' => $middleware];
		yield 'a stamp from a middleware of a custom bus' => [$bus, static function (Shop $shop) {
			$shop->service('outer')->around = static fn (Envelope $envelope, Closure $next) =>
				$next($envelope->with(new DeduplicateStamp('receipt')));
			$shop->queue(new Work());
		}];
		yield 'a synchronous handler' => [[], static fn (Shop $shop) =>
			$shop->dispatch(new Work(static fn ($db) => $db->executeStatement(self::NOTE)), new DeduplicateStamp('a'))];
		yield 'deferred by a synchronous handler' => [[], static fn (Shop $shop) => $shop->dispatch(new Work(
			static fn () => $shop->dispatch(self::followUp('async'), new DispatchAfterCurrentBusStamp()),
		))];
		yield 'in Unfenced::run()' => [[], static fn (Shop $shop) => Unfenced::run(static fn () => $send($shop))];
		yield 'without our middleware' => [['redislock' => ['messenger' => ['enabled' => false]]], $send];
		$onOwnBus = static fn (Shop $shop) => $shop->service('own_bus')->dispatch(self::followUp('async'));
		foreach (['child', 'inline', 'factory'] as $kind) {
			yield "a bus of its own: $kind" => [['deduplicating' => $kind], $onOwnBus];
		}
		// A mark in the default store would die with its process.
		$stores = ['default' => 'flock', 'other' => 'redislock'];
		yield 'a bus with another store' => [['deduplicating' => 'other', 'lock' => $stores], $onOwnBus];
		if (!class_exists(BatchDispatcher::class)) {
			return;
		}
		$batch = static fn (string $transport) => static fn (Shop $shop) =>
			(new BatchDispatcher($shop->service('messenger.default_bus')))->dispatch([self::followUp($transport)]);
		yield 'a batch' => [[], $batch('async')];
		yield 'an outbox' => [['messenger' => self::OUTBOX], $to('broker')];
		yield 'a batch in an outbox' => [['messenger' => self::OUTBOX], $batch('broker')];
		yield 'a chain' => [[], static fn (Shop $shop) =>
			$shop->dispatch(new Work(), new ChainStamp(self::followUp('async')))];
	}

	#[DataProvider('ways')]
	public function testAfterARollback(array $settings, Closure $send): void
	{
		$shop = $this->start($settings);
		$this->rollBack($shop, $send);
		$this->assertSame([[], 0], [self::locks(), self::followUps($shop)]);
		$shop->service('once')->run('id', static fn () => $send($shop));
		$this->assertSame(1, self::followUps($shop));
	}

	#[DataProvider('ways')]
	public function testAfterAKill(array $settings, Closure $send): void
	{
		$shop = $this->start($settings);
		$shop->db->close();
		$killed = static fn () => [$send($shop), posix_kill(getmypid(), SIGKILL)];
		Child::fork(static fn () => $shop->service('once')->run('id', $killed))->wait();
		$this->assertSame([true, 0], [self::locks() !== [], self::followUps($shop)]);
		$shop->service('once')->run('id', static fn () => $send($shop));
		$this->assertSame(1, self::followUps($shop));
	}

	public static function waysIntoTheTransaction(): iterable
	{
		$names = ['a decorated transport', 'a batch', 'an outbox', 'a batch in an outbox', 'a bus of its own: child'];
		return array_intersect_key([...self::ways()], array_flip($names));
	}

	#[DataProvider('waysIntoTheTransaction')]
	public function testACommittedOneIsDeduplicatedAndGetsNoWarning(array $settings, Closure $send): void
	{
		$shop = $this->start($settings);
		$shop->service('once')->run('first', static fn () => $send($shop));
		$this->rollBack($shop, $send);
		$shop->service('once')->run('second', static fn () => $send($shop));
		$this->assertSame([1, ['redislock:receipt']], [self::followUps($shop), self::locks()]);
		$this->assertNull($shop->service('logger')->first('Work was queued before'));
	}

	/** Neither a plain read of the transport, nor a write before or after it, puts a message into the transaction. */
	public function testOneAtABrokerStaysDeduplicated(): void
	{
		$shop = $this->start(['traced' => 'discard']);
		$write = static fn () => $shop->db->executeStatement('UPDATE counters SET n = n + 1');
		$shop->service(Traced::class)->before = static fn () => $shop->db->fetchOne('SELECT n FROM counters');
		foreach ([SendMessageToTransportsEvent::class, MessageSentToTransportsEvent::class] as $event) {
			$shop->service('event_dispatcher')->addListener($event, $write);
		}
		$this->rollBack($shop, static fn () => [$write(), $shop->dispatch(self::followUp('discard')), $write()]);
		$this->assertSame(['redislock:receipt'], self::locks());
	}

	/** A transport that hides its write looks like a broker, so the warning must not only speak of repeats. */
	public function testTheWarningForABrokerNamesTheRiskOfALoss(): void
	{
		$shop = $this->start([]);
		$shop->service('once')->run('id', static fn () => $shop->dispatch(self::followUp('discard')));
		$this->assertNotNull($shop->service('logger')->first('a rollback can also lose it'));
	}

	private static function followUp(string ...$transports): Envelope
	{
		return new Envelope(new Work(), [new TransportNamesStamp($transports), new DeduplicateStamp('receipt')]);
	}

	private function start(array $settings): Shop
	{
		// This one creates the tables. Doctrine's schema would lack that of a decorated transport.
		$this->shop('pgsql');
		$shop = $this->shop('pgsql', $settings + ['once' => true, 'lock' => 'redislock']);
		$shop->other->exec('CREATE OR REPLACE FUNCTION enqueue_note() RETURNS void AS $$ '
			. self::NOTE . ' $$ LANGUAGE SQL');
		return $shop;
	}

	private function rollBack(Shop $shop, Closure $send): void
	{
		$failing = static fn () => [$send($shop), throw new DomainException()];
		$problem = $this->failureOf(static fn () => $shop->service('once')->run('id', $failing));
		$this->assertInstanceOf(DomainException::class, $problem, (string) $problem);
	}

	private static function followUps(Shop $shop): int
	{
		return count($shop->column('SELECT id FROM messenger_messages')) + count($shop->notes());
	}

	/** @return list<string> the locks that are held, including our marks */
	private static function locks(): array
	{
		return array_values(preg_grep('/fence/', Redis::shared()->predis()->keys('*'), PREG_GREP_INVERT));
	}
}
