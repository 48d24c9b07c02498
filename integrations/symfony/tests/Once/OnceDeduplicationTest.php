<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Tests\Fence\App\Codec;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Support\Php;
use RedisServer;
use Symfony\Component\Lock\Exception\LockAcquiringException;
use Symfony\Component\Messenger\Middleware\DeduplicateMiddleware;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** A callback queues a follow-up with a DeduplicateStamp in its own transaction. */
#[Group('fence')]
#[Group('since-symfony-7')]
final class OnceDeduplicationTest extends FenceTestCase
{
	private Shop $app;

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testARollbackFreesItForTheRetryAndForOthers(string $driver): void
	{
		$this->start($driver);
		$this->failAfter($this->send(...));
		$this->failAfter($this->send(...));
		$this->send();
		$this->assertSame(1, $this->queued());
	}

	#[TestWith(['transaction'])]
	#[TestWith(['once'])]
	public function testSoDoesAnOuterRollback(string $outer): void
	{
		$this->start();
		$work = fn () => [$this->step($this->send(...), 'inner'), throw new DomainException()];
		$this->failureOf(fn () => $outer === 'once' ? $this->step($work) : $this->app->db->transactional($work));
		$this->step($this->send(...), 'inner');
		$this->send();
		$this->assertSame(1, $this->queued());
	}

	public function testSoItDoesIfAMiddlewareReturnsAnotherEnvelope(): void
	{
		$this->app = $this->shop('sqlite', ['once' => true, 'lock' => 'redislock', 'middleware' => ['outer']]);
		$this->app->service('outer')->around = static fn ($envelope, $next) => $next($envelope)
			->withoutAll(DeduplicateStamp::class);
		$this->failAfter($this->send(...));
		$this->step($this->send(...));
		$this->assertSame(1, $this->queued());
	}

	public function testTheRetryOfAKilledProcessDispatchesIt(): void
	{
		$this->start('pgsql');
		$this->app->db->close();
		Child::fork(fn () => $this->step(fn () => [$this->send(), posix_kill(getmypid(), SIGKILL)]))->wait();
		$this->assertSame(0, $this->queued());
		$this->step(fn () => [$this->send(), $this->send()]);
		$this->assertSame(1, $this->queued());
	}

	/** The mark of the first attempt expires. The second has died too, and must not have left a lock that outlives it. */
	public function testSoDoesTheRetryOfTwoKilledProcesses(): void
	{
		$this->start('pgsql');
		$this->app->db->close();
		$kill = fn () => $this->step(fn () => [$this->send(), posix_kill(getmypid(), SIGKILL)]);
		$redis = Redis::shared()->predis();
		Child::fork($kill)->wait();
		[$mark] = array_values(preg_grep('/fence/', $redis->keys('*redislock-once-*'), PREG_GREP_INVERT));
		$this->assertSame(1, $redis->del('redislock:async'));
		Child::fork($kill)->wait();
		$this->assertSame(1, $redis->del($mark));
		$this->step($this->send(...));
		$this->assertSame(1, $this->queued());
	}

	public function testTheMarkOutlivesALockThatIsTakenLate(): void
	{
		$this->startWithSlowMiddleware();
		$this->step(function (): void {
			$this->send();
			$redis = Redis::shared()->predis();
			[$mark] = array_values(preg_grep('/fence/', $redis->keys('*redislock-once-*'), PREG_GREP_INVERT));
			// The time stands still inside a script.
			$lead = "return redis.call('pttl', KEYS[1]) - redis.call('pttl', KEYS[2])";
			$this->assertGreaterThanOrEqual(0, $redis->eval($lead, 2, $mark, 'redislock:async'));
		});
	}

	/** A kill may come at any moment, so the mark must be long enough before Messenger takes its lock. */
	#[TestWith(['sender'])]
	#[TestWith(['middleware'])]
	public function testTheMarkOutlivesALockThatIncludesTheMessagesDelay(string $delayedBy): void
	{
		$this->startWithSlowMiddleware();
		$command = [...Php::command(), __DIR__ . '/delaying-messenger.php', $delayedBy];
		$process = proc_open($command, [1 => ['pipe', 'w'], ['redirect', 1]], $pipes);
		$output = (string) stream_get_contents($pipes[1]);
		$this->assertSame(0, proc_close($process), $output);
		$seconds = json_decode($output, true);
		$this->assertSame(['before', 'lock', 'after'], array_keys($seconds));
		$this->assertGreaterThan(3600.0, min($seconds), $output);
	}

	#[TestWith([null])]
	#[TestWith([0.1])]
	public function testAMarkThatCannotBeRenewedDoesNotFailTheDispatch(?float $ttl): void
	{
		$this->startWithSlowMiddleware();
		$this->step(fn () => $this->app->queue(new Work(), new DeduplicateStamp('async', $ttl)));
		$this->assertSame(1, $this->queued());
	}

	public function testItMayHaveTheLongestTtlOfAQuorum(): void
	{
		$servers = [RedisServer::start(), RedisServer::start(), RedisServer::start()];
		$this->start();
		Environment::export(['REDISLOCK_DSN' => implode(',', array_map(static fn ($one) => $one->dsn(), $servers))]);
		$this->app->service(Client::class)->initializeQuorum();
		$send = fn () => $this->app->queue(new Work(), new DeduplicateStamp('async', 120.0));
		$this->failAfter($send);
		$this->step($send);
		$send();
		$this->assertSame(1, $this->queued());

		// Whether Messenger adds the delay to the TTL decides alone whether the quorum accepts a delayed message.
		$delayed = fn (string $name) =>
			$this->app->queue(new Work(), new DeduplicateStamp($name, 120.0), new DelayStamp(60_000));
		$outcome = static function (Closure $work): string {
			try {
				$work();
				return 'queued';
			} catch (LockAcquiringException) {
				return 'refused';
			}
		};
		$this->assertSame(
			$outcome(static fn () => $delayed('outside')),
			$outcome(fn () => $this->step(static fn () => $delayed('inside'), 'delayed')),
		);
	}

	/** A skipped call proves nothing about another process that is in a transaction with the same ID. */
	public function testOverlappingDeliveriesQueueOneMessageAfterOnce(): void
	{
		$this->startWithTransaction();
		$this->step(static fn () => null);
		$this->app->db->close();
		$first = Child::fork(function (Closure $listen, Closure $say): void {
			$this->deliver(fn () => [$this->step(static fn () => null), $this->send(), $say('sent'), $listen()]);
		});
		$this->assertSame('sent', $first->listen());
		$this->deliver(fn () => [$this->step(static fn () => null), $this->send()]);
		$first->say('commit');
		$first->wait();
		$this->assertSame(1, $this->queued());
	}

	/** Only a dispatch in the callback gets past the dead attempt's lock, and only once. */
	#[TestWith([true, 1])]
	#[TestWith([false, 0])]
	public function testRepeatedDeliveriesAfterAKillQueueNoFurtherCopy(bool $isAlsoInside, int $expected): void
	{
		$this->startWithTransaction();
		$work = fn () => [$this->step(fn () => $isAlsoInside ? $this->send() : null), $this->send()];
		$this->app->db->close();
		Child::fork(fn () => $this->deliver(static fn () => [$work(), posix_kill(getmypid(), SIGKILL)]))->wait();
		for ($delivery = 0; $delivery < 3; $delivery++) {
			$this->deliver($work);
		}
		$this->assertSame($expected, $this->queued());
	}

	public function testAfterAKillAFailedDispatchCanBeRepeated(): void
	{
		$this->start('pgsql');
		$this->app->db->close();
		Child::fork(fn () => $this->step(fn () => [$this->send(), posix_kill(getmypid(), SIGKILL)]))->wait();
		$this->step(function (): void {
			Codec::$beforeEncode = static fn () => throw new DomainException();
			$this->failureOf($this->send(...));
			Codec::$beforeEncode = null;
			$undone = fn () => [$this->send(), throw new DomainException()];
			$this->failureOf(fn () => $this->app->db->transactional($undone));
			$this->send();
		});
		$this->assertSame(1, $this->queued());
	}

	public function testTheQueueMayBeInTheTransactionOfAnotherConnection(): void
	{
		$second = ['connections' => ['second' => ['url' => '%env(DATABASE_URL)%']]];
		$fenced = ['redislock' => ['fence_connections' => ['default', 'second']]];
		$this->app = $this->shop('pgsql', ['once' => true, 'lock' => 'redislock', ...$second, ...$fenced]);
		$attempt = fn (Closure $work) => $this->app->db->transactional(fn () =>
			$this->app->service('once')->run('id', $work, 'second'));
		$this->failureOf(fn () => $attempt(fn () => [$this->send(), throw new DomainException()]));
		$attempt($this->send(...));
		$this->assertSame(1, $this->queued());
		$this->assertNull($this->app->service('logger')->first('too early'));
		$this->assertNotNull($this->app->service('logger')->first('the message is lost'));
	}

	public function testANestedCallWarnsIfOnlyTheOuterOneCoversItsMessage(): void
	{
		$second = ['connections' => ['second' => ['url' => '%env(DATABASE_URL)%']]];
		$fenced = ['redislock' => ['fence_connections' => ['default', 'second']]];
		$this->app = $this->shop('pgsql', ['once' => true, 'lock' => 'redislock', ...$second, ...$fenced]);
		$once = $this->app->service('once');
		$once->run('a', fn () => $once->run('b', $this->send(...)), 'second');
		$this->assertNull($this->app->service('logger')->first('Work was queued'));
		$once->run('c', fn () => $once->run('d', fn () => $this->app->queue(new Work()), 'second'));
		$this->assertNotNull($this->app->service('logger')->first('the message is lost'));
	}

	public function testAMessageThatStaysQueuedIsStillDeduplicated(): void
	{
		$this->start();
		$this->app->db->transactional(function (): void {
			$this->step(fn () => [$this->send(), $this->send()], 'first');
			$this->failAfter($this->send(...));
		});
		$this->step($this->send(...));
		$this->assertSame(1, $this->queued());

		$elsewhere = fn () => $this->send('discard');
		$this->failureOf(fn () => $this->step(fn () => [$elsewhere(), throw new DomainException()], 'other'));
		$this->step($elsewhere, 'other');
		$this->assertCount(1, $this->app->service('messenger.transport.discard')->getSent());
		$marks = Redis::shared()->predis()->keys('*redislock-once-*');
		$this->assertSame([], preg_grep('/fence/', $marks, PREG_GREP_INVERT));
	}

	#[TestWith(['other'])]
	#[TestWith(['messenger.middleware.deduplicate_middleware'])]
	public function testAServiceThatInjectsTheMiddlewareGetsSymfonysClass(string $id): void
	{
		$stores = ['default' => 'redislock', 'other' => 'redislock'];
		$app = $this->shop('sqlite', ['once' => true, 'lock' => $stores, 'deduplicating' => 'other']);
		$this->assertInstanceOf(DeduplicateMiddleware::class, $app->service('injected')[$id]);
	}

	private function start(string $driver = 'sqlite'): void
	{
		$this->app = $this->shop($driver, ['once' => true, 'lock' => 'redislock']);
	}

	private function startWithTransaction(): void
	{
		$settings = ['once' => true, 'lock' => 'redislock', 'middleware' => ['doctrine_transaction']];
		$this->app = $this->shop('pgsql', $settings);
	}

	private function startWithSlowMiddleware(): void
	{
		$middleware = ['dispatch_after_current_bus', 'outer', 'deduplicate_middleware', 'send_message'];
		$bus = ['messenger' => ['buses' => ['bus' => ['default_middleware' => false]]], 'middleware' => $middleware];
		$this->app = $this->shop('sqlite', ['once' => true, 'lock' => 'redislock', ...$bus]);
		$this->app->service('outer')->around = static fn ($message, $next) => [usleep(200_000), $next($message)][1];
	}

	private function deliver(Closure $handler): void
	{
		$this->app->dispatch(new Work($handler));
	}

	private function send(string $transport = 'async'): void
	{
		$this->app->dispatch(new Work(), new TransportNamesStamp($transport), new DeduplicateStamp($transport));
	}

	private function step(Closure $callback, string $id = 'id'): void
	{
		$this->app->service('once')->run($id, $callback);
	}

	private function failAfter(Closure $work): void
	{
		$problem = $this->failureOf(fn () => $this->step(static fn () => [$work(), throw new DomainException()]));
		$this->assertInstanceOf(DomainException::class, $problem);
	}

	private function queued(): int
	{
		return count($this->app->column('SELECT id FROM messenger_messages'));
	}
}
