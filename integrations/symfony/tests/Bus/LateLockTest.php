<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus;

use Closure;
use Doctrine\DBAL\Connection;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** A middleware that chooses a message's lock must come before ours, because it may read the database. */
#[Group('fence')]
final class LateLockTest extends FenceTestCase
{
	private const REMEDY = 'List redislock.messenger_middleware after that middleware';

	#[TestWith([[], [], [new LockStamp('a')]], 'it names the lock')]
	#[TestWith([[], [], [new LockStamp('a', fenceWrites: false)]], 'without fenced writes')]
	#[TestWith([['sync'], [], [new LockStamp('a')]], 'before sync://')]
	#[TestWith([[], [new LockStamp('a')], [new LockStamp('tenant:a')]], 'it extends the name')]
	#[TestWith([['async'], [new LockStamp('a')], [new TransportNamesStamp([])]], 'it removes the route')]
	#[TestWith([['async'], [new LockStamp('a')], [new TransportNamesStamp('sync')]], 'it chooses sync://')]
	public function testASynchronousMessageIsRefusedUntilTheOrderIsRight(array $route, array $own, array $added): void
	{
		$ran = 0;
		$send = function (array $middleware) use ($route, $own, $added, &$ran): void {
			$shop = $this->shop('sqlite', ['middleware' => $middleware]);
			$shop->service('outer')->around = static fn (Envelope $envelope, Closure $next): Envelope =>
				$next($envelope->last(ReceivedStamp::class) === null ? $envelope->with(...$added) : $envelope);
			$count = static function () use (&$ran): void {
				$ran++;
			};
			$shop->dispatch(new Work($count), new TransportNamesStamp($route), ...$own);
		};
		$problem = $this->failureOf(static fn () => $send(['outer']));
		$this->assertSame([true, 0], [str_contains($problem->getMessage(), self::REMEDY), $ran]);
		$send(['outer', 'redislock.messenger_middleware']);
		$this->assertSame(1, $ran);
	}

	#[TestWith([[]])]
	#[TestWith([[new LockStamp('a', minHold: 600.0)]])]
	public function testAWorkerRequeuesTheMessage(array $own): void
	{
		$later = ['messenger' => ['min_delay' => 600, 'max_delay' => 600]];
		$shop = $this->shop('sqlite', ['middleware' => ['outer'], 'retries' => 0, 'redislock' => $later]);
		$shop->queue(new Work(static fn (Connection $db) => $db->insert('notes', ['body' => 'ran'])), ...$own);
		$shop->service('outer')->around = static fn (Envelope $envelope, Closure $next): Envelope =>
			$next($envelope->with(new LockStamp('tenant:a')));
		$this->assertSame([['handled'], []], [$shop->consume(), $shop->notes()]);
		$this->assertSame([1], $shop->column('SELECT COUNT(*) FROM messenger_messages'));
		$this->assertFalse($shop->service(Client::class)->inspect('a')['held']);
		$line = $shop->service('logger')->first('so it is requeued');
		$this->assertStringContainsString(self::REMEDY, $line['context']['problem']);
	}

	public function testItIsOnlyLoggedIfTheRefusalWouldDeleteTheMessageOfTheSender(): void
	{
		$settings = ['messenger' => ['failure_transport' => null], 'redislock' => ['fence_writes' => false]];
		$shop = $this->shop('sqlite', ['middleware' => ['outer']] + $settings);
		$inner = new Work(static fn (Connection $db) => $db->insert('notes', ['body' => 'ran']));
		$shop->queue(new Work(static fn () => $shop->dispatch($inner)));
		$shop->service('outer')->around = static fn (Envelope $envelope, Closure $next): Envelope =>
			$next($envelope->getMessage() === $inner ? $envelope->with(new LockStamp('a')) : $envelope);
		$this->assertSame([['handled'], ['ran']], [$shop->consume(), $shop->notes()]);
		$this->assertSame('warning', $shop->service('logger')->first(self::REMEDY)['level']);
	}

	public function testADecoratedSyncTransportIsLockedBeforeTheMiddleware(): void
	{
		$shop = $this->shop('sqlite', ['middleware' => ['outer'], 'traced' => 'sync']);
		$seen = [];
		$shop->service('outer')->around = static function (Envelope $envelope, Closure $next) use ($shop, &$seen) {
			$seen[] = $shop->service(Client::class)->inspect('a')['held'];
			return $next($envelope);
		};
		$shop->dispatch(new Work(), new LockStamp('a'), new TransportNamesStamp('sync'));
		$this->assertSame([true, true], $seen);
	}

	public function testAMiddlewareMayTryABusyLockAgain(): void
	{
		$shop = $this->shop('sqlite', ['middleware' => ['outer']]);
		($other = $shop->service(Client::class)->lock('a'))->acquire();
		$shop->service('outer')->around = static function (Envelope $envelope, Closure $next) use ($other): Envelope {
			try {
				return $next($envelope);
			} catch (LockHeldElsewhereException) {
				$other->release();
				return $next($envelope);
			}
		};
		$this->assertSame(7, $shop->handle(static fn (): int => 7));
	}
}
