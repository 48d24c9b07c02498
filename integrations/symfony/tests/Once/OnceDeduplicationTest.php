<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Once;

use Closure;
use DomainException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\App\Codec;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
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
		$this->assertGreaterThan($redis->pttl('redislock:async') + 1000, $redis->pttl($mark));
		$this->assertSame(1, $redis->del('redislock:async'));
		Child::fork($kill)->wait();
		$this->assertSame(1, $redis->del($mark));
		$this->step($this->send(...));
		$this->assertSame(1, $this->queued());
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

	private function start(string $driver = 'sqlite'): void
	{
		$this->app = $this->shop($driver, ['once' => true, 'lock' => 'redislock']);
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
