<?php
declare(strict_types=1);

namespace RedisLock\Testing\Tests;

use Error;
use Exception;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use Psr\Clock\ClockInterface;
use RedisLock\Client;
use RedisLock\ConnectionException;
use RedisLock\FailureException;
use RedisLock\LostException;
use RedisLock\Mutex;
use RedisLock\MutexFactory;
use RedisLock\NotAcquiredException;
use RedisLock\RedisLockError;
use RedisLock\Testing\FakeClient;
use RedisServer;
use RuntimeException;
use Throwable;
use TypeError;
use ValueError;

require_once __DIR__ . '/../../../tests/php/include/server.inc';

/** The fake, and the real locks on a real Redis: each test that has a $kind must pass with both. */
final class FakeClientTest extends TestCase
{
	private static ?RedisServer $server = null;

	private FakeClient $fake;

	private bool $isReal;

	public static function tearDownAfterClass(): void
	{
		self::$server = null;
	}

	/** @return array<string, array{string}> */
	public static function kinds(): array
	{
		return ['fake' => ['fake'], 'real' => ['real']];
	}

	private function client(string $kind): MutexFactory
	{
		$this->isReal = $kind === 'real';
		if (!$this->isReal) {
			return $this->fake = new FakeClient();
		}
		self::$server ??= RedisServer::start();
		// Each test has names of its own.
		return self::$server->client($this->name() . ':', timeout: 5.0, retryFor: 0.0);
	}

	/** tests/php/ownership/renew_same_token.phpt runs the same checks on real locks. */
	public function testOnlyALaterAcquisitionEndsTheRenewalsOfASharedToken(): void
	{
		require_once __DIR__ . '/../../../tests/php/ownership/same_token.inc';
		$this->expectOutputString('');
		check_who_renews(new FakeClient());
	}

	/** tests/php/permits/same_token.phpt runs the same checks on real locks. */
	public function testAStaleReaderLeavesItsSuccessorAlone(): void
	{
		require_once __DIR__ . '/../../../tests/php/ownership/same_token.inc';
		$this->expectOutputString('');
		check_stale_readers(new FakeClient());
	}

	/** tests/php/holder runs the same checks on real locks. */
	public function testMinimumHoldAndHolderDetails(): void
	{
		require_once __DIR__ . '/../../../tests/php/holder/holder.inc';
		$this->expectOutputString('');
		check_provider($client = new FakeClient());

		foreach (KINDS as $kind) {
			$lock = take($client, $kind, "timed:$kind");
			$client->advance(10.0);
			$lock->release(minHold: 100.0);
			$this->assertSame(90.0, $client->inspect("timed:$kind")['remaining']);
			$client->advance(90.0);
			$this->assertNotNull($lock->acquire());
		}
	}

	private function pass(float $seconds): void
	{
		// A lease ends a little later in Redis than here.
		$this->isReal ? usleep((int) (($seconds + 0.01) * 1e6)) : $this->fake->advance($seconds);
	}

	/** @param class-string<Throwable> $class */
	private function assertThrows(string $class, callable $call): Throwable
	{
		try {
			$call();
		} catch (Throwable $problem) {
			$this->assertInstanceOf($class, $problem, $problem->getMessage());
			return $problem;
		}
		$this->fail("no $class");
	}

	#[DataProvider('kinds')]
	public function testContention(string $kind): void
	{
		$client = $this->client($kind);
		[$one, $two] = [$client->lock('a', 20.0), $client->lock('a')];
		$this->assertSame([false, 0.0, null, null], [$one->isHeld(), $one->remaining(), $one->fence(), $one->token()]);
		$first = $one->acquire();
		$this->assertGreaterThan(0, $first);
		$this->assertSame([true, $first], [$one->isHeld(), $one->fence()]);
		$this->assertEqualsWithDelta(20.0, $one->remaining(), 1.0);
		$this->assertNull($two->acquire());
		$this->assertNull($two->acquire(0.01));
		$this->assertNull($two->fence());
		$other = $client->lock('b');
		$this->assertGreaterThan(0, $other->acquire());
		$this->assertTrue($one->release());
		$this->assertFalse($one->release());
		$this->assertSame([false, $first, null], [$one->isHeld(), $one->fence(), $one->token()]);
		$this->assertGreaterThan($first, $two->acquire());
		$this->assertTrue($two->release(confirm: false));
		$this->assertFalse($two->release(confirm: false));
	}

	#[DataProvider('kinds')]
	public function testALeaseEnds(string $kind): void
	{
		$client = $this->client($kind);
		[$one, $two] = [$client->lock('a', 0.2), $client->lock('a')];
		$first = $one->acquire();
		$this->pass(0.2);
		$this->assertSame([false, 0.0, null, $first], [$one->isHeld(), $one->remaining(), $one->token(), $one->fence()]);
		$this->assertThrows(LostException::class, fn () => $one->guard(fn () => $this->fail('it was called')));
		$this->assertFalse($one->renew());
		$this->assertThrows(RedisLockError::class, fn () => $one->guard(fn () => $this->fail('it was called')));
		$this->assertGreaterThan($first, $two->acquire());
		$this->assertNull($one->acquire());
		$this->assertFalse($one->release());
		$this->assertTrue($two->isHeld());
	}

	#[DataProvider('kinds')]
	public function testRenewing(string $kind): void
	{
		$client = $this->client($kind);
		$lock = $client->lock('a', 0.2);
		$this->assertFalse($lock->renew());
		$lock->acquire();
		$this->assertTrue($lock->renew(50.0));
		$this->assertTrue($lock->renew(), 'it is never shortened');
		$this->assertEqualsWithDelta(50.0, $lock->remaining(), 2.0);
		$kept = $client->lock('b', 0.2, renewFor: 60.0);
		$kept->acquire();
		$this->pass(0.3);
		$this->assertTrue($kept->isHeld());
		$this->assertNull($client->lock('b')->acquire());
	}

	#[DataProvider('kinds')]
	public function testALostSelfRenewingLockIsNoticed(string $kind): void
	{
		$client = $this->client($kind);
		$locks = [$client->lock('a', 1.5, renewFor: 60.0), $client->semaphore('a', 2, 1.5, renewFor: 60.0), $client->locks(['a', 'b'], 1.5, 60.0)];
		foreach ($locks as $lock) {
			$lost = $this->assertThrows(LostException::class, fn () => $lock->synchronized(function () use ($client, $lock): void {
				$lock->checkpoint();
				$client->forceRelease('a');
				$this->pass($this->isReal ? 1.5 : 0.5);
				$lock->checkpoint();
			}, 5.0, INF));
			$this->assertSame('Lock "a": the lock has been lost, and another process may now hold it', $lost->getMessage());
			$this->assertSame([false, false], [$lock->isHeld(), $lock->wasInterrupted()]);
		}
	}

	#[DataProvider('kinds')]
	public function testGuardDoesNotCallAForcedReleaseAnExpiry(string $kind): void
	{
		$client = $this->client($kind);
		$lock = $client->lock('a', 600.0);
		$lock->acquire();
		$lose = fn () => [$client->forceRelease('a'), $lock->renew()];
		$lost = $this->assertThrows(LostException::class, fn () => $lock->guard($lose));
		$this->assertStringContainsString('the lock was lost before the callback returned', $lost->getMessage());
	}

	public function testGuardTellsAnExpiryFromALoss(): void
	{
		$lock = $this->client('fake')->lock('a', 1.0);
		$lock->acquire();
		$lost = $this->assertThrows(LostException::class, fn () => $lock->guard(fn () => $this->pass(2.0)));
		$this->assertStringContainsString('its lease expired before the callback returned', $lost->getMessage());
		$lost = $this->assertThrows(LostException::class, fn () => $lock->guard(fn () => null));
		$this->assertStringContainsString('its lease had expired before guard() was called', $lost->getMessage());

		$lock = $this->fake->lock('b', 30.0, renewFor: 600.0);
		$lock->acquire();
		$this->fake->forceRelease('b');
		$this->pass(15.0);
		$this->assertThrows(LostException::class, $lock->assertHeld(...));
		$lost = $this->assertThrows(LostException::class, fn () => $lock->guard(fn () => null));
		$this->assertStringContainsString('the lock was lost before guard() was called', $lost->getMessage());
	}

	public function testAnOutageIsNotBackdated(): void
	{
		$now = new \DateTime();
		$clock = $this->createStub(ClockInterface::class);
		$clock->method('now')->willReturnCallback(fn () => \DateTimeImmutable::createFromMutable($now));
		$client = new FakeClient($clock);
		$lock = $client->lock('a', 30.0, renewFor: 3600.0);
		$lock->acquire();
		$now->modify('+60 seconds');
		$client->failure = new ConnectionException('down');
		$this->assertTrue($lock->isHeld());
		$now->modify('+30 seconds');
		$this->assertFalse($lock->isHeld());
	}

	public function testOnlyALongOutageEndsASelfRenewingLock(): void
	{
		$client = $this->client('fake');
		$lock = $client->lock('a', 10.0, renewFor: 3600.0);
		$lock->acquire();
		foreach ([4 => true, 10 => false] as $seconds => $survives) {
			$client->advance(100.0);
			$client->failure = new ConnectionException('down');
			$client->advance($seconds);
			$client->failure = null;
			$this->assertSame([$survives, $survives], [$lock->isHeld(), $client->inspect('a')['held']]);
		}
	}

	#[DataProvider('kinds')]
	public function testAnExceptionReplacesTheControlCharactersOfAName(string $kind): void
	{
		$client = $this->client($kind);
		[$holder, $other] = [$client->lock("a\nb"), $client->lock("a\nb")];
		$holder->acquire();
		$refused = $this->assertThrows(NotAcquiredException::class, fn () => $other->synchronized(fn () => null));
		$this->assertStringContainsString('"a?b"', $refused->getMessage());
		$lost = $this->assertThrows(LostException::class, $other->assertHeld(...));
		$this->assertStringContainsString('"a?b"', $lost->getMessage());
	}

	#[DataProvider('kinds')]
	public function testASetTakesAllOrNone(string $kind): void
	{
		$client = $this->client($kind);
		[$set, $other] = [$client->locks(['b', '7', 'a']), $client->lock('b')];
		$other->acquire();
		$busy = $this->assertThrows(NotAcquiredException::class, fn () => $set->synchronized(fn () => null, 0.01));
		$this->assertStringStartsWith('Lock "b": could not be acquired', $busy->getMessage());
		$this->assertFalse($client->inspect('a')['held']);
		$other->release();
		$this->assertSame([7, 'a', 'b'], array_keys($set->acquire()));
		$this->assertThrows(RedisLockError::class, $set->acquire(...));
		$this->assertSame([null, true, true, false], [$set->guard(fn () => $other->acquire()), $set->renew(), $set->release(), $set->isHeld()]);
		$lost = $this->assertThrows(LostException::class, fn () => $set->synchronized(fn () => $client->forceRelease('a')));
		$this->assertSame([true, false], [$lost->result, $client->inspect('b')['held']]);
		$this->assertThrows(ValueError::class, fn () => $client->locks(['a', 'a']));
	}

	/** Somebody else's lease ends while we wait, or does not. */
	#[DataProvider('kinds')]
	public function testWaiting(string $kind): void
	{
		$client = $this->client($kind);
		[$one, $two] = [$client->lock('a', 0.5), $client->lock('a')];
		$first = $one->acquire();
		$this->assertNull($two->acquire(0.02));
		$this->assertGreaterThan($first, $two->acquire(30.0));
		$this->assertFalse($one->isHeld());
	}

	#[DataProvider('kinds')]
	public function testSynchronized(string $kind): void
	{
		$client = $this->client($kind);
		[$one, $two] = [$client->lock('a', 0.2), $client->lock('a')];
		$this->assertSame('done', $two->synchronized(function (int $fence, Mutex $lock) use ($one, $two): string {
			$this->assertSame([$two, $two->fence()], [$lock, $fence]);
			$this->assertThrows(NotAcquiredException::class, fn () => $one->synchronized(fn () => $this->fail('it was called')));
			$this->assertThrows(RedisLockError::class, fn () => $two->synchronized(fn () => $this->fail('it was called')));
			return 'done';
		}));
		$this->assertFalse($two->isHeld());

		$problem = new RuntimeException('of the callback');
		$this->assertSame($problem, $this->assertThrows(RuntimeException::class, fn () => $two->synchronized(fn () => throw $problem)));
		$this->assertFalse($client->inspect('a')['held']);

		$lost = [
			'taken away' => fn () => $client->forceRelease('a'),
			'it is known' => fn () => $client->forceRelease('a') && $one->renew(),
			'expired' => fn () => $this->pass(0.2),
		];
		foreach ($lost as $how => $callback) {
			$exception = $this->assertThrows(LostException::class, fn () => $one->synchronized(function () use ($callback, $how): string {
				$callback();
				return $how;
			}));
			$this->assertSame($how, $exception->result);
			$this->assertFalse($one->isHeld(), $how);
		}
		$this->assertTrue($two->synchronized(fn (int $fence, Mutex $lock) => $lock->release()), 'given up is not lost');
	}

	#[DataProvider('kinds')]
	public function testGuard(string $kind): void
	{
		$client = $this->client($kind);
		$lock = $client->lock('a', 0.2);
		$this->assertThrows(RedisLockError::class, fn () => $lock->guard(fn () => $this->fail('it was called')));
		$lock->acquire();
		$this->assertSame($lock->fence(), $lock->guard(fn (int $fence, Mutex $same) => $same === $lock ? $fence : null));
		$this->assertTrue($lock->isHeld());
		$exception = $this->assertThrows(LostException::class, fn () => $lock->guard(function (): string {
			$this->pass(0.2);
			return 'late';
		}));
		$this->assertSame('late', $exception->result);
	}

	#[DataProvider('kinds')]
	public function testHandingOver(string $kind): void
	{
		$client = $this->client($kind);
		[$one, $two] = [$client->lock('a'), $client->lock('a', 60.0)];
		$this->assertThrows(RedisLockError::class, fn () => $one->detach());
		$first = $one->acquire(token: 'mine');
		$this->assertSame('mine', $one->token());
		$this->assertThrows(RedisLockError::class, fn () => $one->attach('mine'));
		$this->assertNull($two->attach('other'));
		$this->assertSame('mine', $one->detach());
		$this->assertFalse($one->isHeld());
		$second = $two->attach('mine');
		$this->assertGreaterThan($first, $second);
		$this->assertLessThanOrEqual(30.0, $two->remaining());

		// The same token, but not the same owner.
		$this->assertSame('mine', $two->detach());
		$this->assertGreaterThan($second, $one->attach('mine'));
		$third = $client->lock('a');
		$third->attach('mine');
		$this->assertFalse($one->release());
		$this->assertTrue($third->release());
	}

	#[DataProvider('kinds')]
	public function testByNameAndToken(string $kind): void
	{
		$client = $this->client($kind);
		$free = ['held' => false, 'token' => null, 'remaining' => null, 'fence' => null, 'waiters' => false];
		$this->assertSame($free, $client->inspect('a'));
		$lock = $client->lock('a', 10.0);
		$fence = $lock->acquire();
		$token = (string) $lock->token();
		$this->assertMatchesRegularExpression('/^[0-9a-f]{32}$/', $token);
		$this->assertFalse($client->renew('a', 'other', 50.0));
		$this->assertTrue($client->renew('a', $token, 50.0));
		$state = $client->inspect('a');
		$this->assertEqualsWithDelta(50.0, $state['remaining'], 2.0);
		$this->assertSame(['held' => true, 'token' => $token, 'remaining' => $state['remaining'], 'fence' => $fence, 'waiters' => false], $state);
		$this->assertFalse($client->release('a', 'other'));
		$this->assertTrue($client->release('a', $token));
		$this->assertSame(['fence' => $fence] + $free, ['fence' => $fence] + $client->inspect('a'));
		$this->assertTrue($lock->isHeld(), 'it has not heard of it');
		$this->assertTrue($lock->release(confirm: false), 'nor here');
		$this->assertFalse($client->forceRelease('a'));
		$lock->acquire();
		$this->assertTrue($client->forceRelease('a'));
		$this->assertFalse($lock->release());
	}

	#[DataProvider('kinds')]
	public function testSharedLocks(string $kind): void
	{
		$client = $this->client($kind);
		[$one, $two, $writer] = [$client->lock('a', 20.0), $client->lock('a'), $client->lock('a')];
		$this->assertThrows(RedisLockError::class, fn () => $one->upgrade());
		$first = $one->acquireRead();
		$this->assertGreaterThan($first, $two->acquireRead());
		$this->assertNull($writer->acquire());
		$state = $client->inspect('a');
		$this->assertEqualsWithDelta(30.0, $state['remaining'], 2.0);
		$this->assertSame(['held' => true, 'token' => null, 'remaining' => $state['remaining'], 'fence' => $two->fence(), 'waiters' => false, 'holders' => $state['holders']], $state);
		$this->assertSame([$one->token(), $two->token()], array_column($state['holders'], 'token'));
		$this->assertSame([['token', 'remaining', 'permits'], 1], [array_keys($state['holders'][0]), $state['holders'][0]['permits']]);
		$this->assertFalse($client->release('a', (string) $two->token()), 'that is for exclusive locks');
		$this->assertFalse($client->renew('a', (string) $two->token(), 60.0));

		$this->assertThrows(RedisLockError::class, fn () => $one->downgrade());
		$this->assertNull($one->upgrade());
		$this->assertTrue($one->isHeld());
		$this->assertTrue($two->release());
		$fence = $one->upgrade();
		$this->assertGreaterThan($first, $fence);
		$this->assertNull($two->acquireRead());
		$this->assertGreaterThan($fence, $one->downgrade());
		$this->assertGreaterThan($fence, $two->acquireRead());
		$this->assertTrue($one->renew(50.0));

		$token = $two->detach();
		$this->assertGreaterThan($two->fence(), $writer->attach($token));
		$this->assertNotSame($token, $writer->token());
		$this->assertNull($two->attach($token));
		$this->assertTrue($client->forceRelease('a'));
		$this->assertTrue($one->isHeld(), 'it has not heard of it');
		$this->assertNull($one->upgrade());
		$this->assertFalse($one->release());
		// PHP makes an int of it where it is a key.
		$writer->release();
		$writer->acquire(0.0, '7');
		$this->assertNotNull($writer->downgrade());
		$this->assertSame([true, null], $one->synchronizedRead(fn () => [$one->isHeld(), $two->acquire()]));
		$this->assertNotNull($writer->upgrade());
		$client->forceRelease('a');
		$this->assertSame([false, null], [$writer->renew(), $writer->downgrade()]);
	}

	#[DataProvider('kinds')]
	public function testSemaphores(string $kind): void
	{
		$client = $this->client($kind);
		[$one, $two, $three] = [$client->semaphore('a', 3, 0.5), $client->semaphore('a', 3, 30.0, 2), $client->semaphore('a', 3)];
		$first = $one->acquire();
		$this->assertGreaterThan($first, $two->acquire());
		$this->assertNull($three->acquire());
		$this->assertNull($client->lock('a')->acquire());
		$this->assertSame([1, 2], array_column($client->inspect('a')['holders'], 'permits'));
		$this->assertGreaterThan($first, $three->acquire(30.0), 'a lease has ended');
		$this->assertFalse($one->renew());
		$this->assertTrue($two->release());
		$this->assertSame('done', $one->synchronized(fn () => 'done'));
		$two->acquire();
		$token = $two->detach();
		$this->assertNull($one->attach($token), 'it has another weight');
		$this->assertGreaterThan($first, $two->attach($token));
		foreach ([[0, 1], [1001, 1], [3, 0], [3, 4]] as [$limit, $weight]) {
			$this->assertThrows(ValueError::class, fn () => $client->semaphore('b', $limit, 30.0, $weight));
		}
	}

	#[DataProvider('kinds')]
	public function testTheEndOfAnObject(string $kind): void
	{
		$client = $this->client($kind);
		$lock = $client->lock('a');
		$lock->acquire();
		unset($lock);
		$this->assertFalse($client->inspect('a')['held']);
		$client->lock('a', autoRelease: false)->acquire();
		$this->assertTrue($client->inspect('a')['held']);
		$lock = $client->lock('b');
		$this->assertThrows(Error::class, fn () => clone $lock);
		$this->assertThrows(Exception::class, fn () => serialize($lock));
	}

	#[DataProvider('kinds')]
	public function testMistakes(string $kind): void
	{
		$client = $this->client($kind);
		$lock = $client->lock('held');
		$lock->acquire();
		$this->assertThrows(RedisLockError::class, fn () => $lock->acquire());
		$free = $client->lock('free');
		foreach ([
			fn () => $client->lock(''),
			fn () => $client->lock(str_repeat('a', 1025)),
			fn () => $client->lock('a}:redislock:b'),
			fn () => $client->lock('a', 0.001),
			fn () => $client->lock('a', 1e9),
			fn () => $client->lock('a', NAN),
			fn () => $client->lock('a', 10.0, renewFor: 5.0),
			fn () => $free->acquire(-1.0),
			fn () => $free->acquire(1e6),
			fn () => $free->acquire(token: ''),
			fn () => $free->acquire(token: 'shared:x'),
			fn () => $free->acquire(token: str_repeat('a', 256)),
			fn () => $free->attach('~x'),
			fn () => $free->synchronized(fn () => null, -1.0),
			fn () => $lock->renew(0.0),
			fn () => $client->renew('a', 'x', 0.0),
			fn () => $client->release('a', ''),
			fn () => $client->inspect(''),
			fn () => $client->forceRelease(''),
		] as $mistake) {
			$this->assertThrows(ValueError::class, $mistake);
		}
		// Where types are not strict, PHP would make a second of true.
		foreach (['$free->acquire(true)', '$free->synchronized(fn () => null, true)', '$lock->renew(true)', '$client->lock("a", true)', '$client->lock("a", 1, true, false)'] as $code) {
			$this->assertThrows(TypeError::class, static fn () => (static function (string $code, MutexFactory $client, Mutex $free, Mutex $lock): void {
				eval("declare(strict_types=0); $code;");
			})($code, $client, $free, $lock));
		}
		$this->assertThrows(TypeError::class, fn () => $free->acquire('soon'));
	}

	/** Redis is down, and comes back without its data. */
	#[DataProvider('kinds')]
	public function testAnOutage(string $kind): void
	{
		$client = $this->client($kind);
		$held = $client->lock('a', 20.0);
		$fence = $held->acquire();
		$down = new ConnectionException('Redis is down');
		$this->isReal ? self::$server->kill() : $this->fake->failure = $down;
		$free = $client->lock('b');
		foreach ([
			fn () => $free->acquire(),
			fn () => $free->attach('x'),
			fn () => $free->synchronized(fn () => $this->fail('it was called')),
			fn () => $held->renew(),
			fn () => $held->release(),
			fn () => $client->inspect('a'),
			fn () => $client->renew('a', 'x', 1.0),
			fn () => $client->release('a', 'x'),
			fn () => $client->forceRelease('a'),
		] as $call) {
			$this->assertThrows(FailureException::class, $call);
		}
		$this->assertFalse($free->renew(), 'it holds nothing, so nobody is asked');
		$this->assertSame($fence, $held->fence());
		unset($held);
		$this->isReal ? self::$server->boot() : $this->fake->failure = null;
		$this->assertSame('done', $free->synchronized(function () use ($down): string {
			$this->isReal ? self::$server->kill() : $this->fake->failure = $down;
			return 'done';
		}), 'the work was done under the lease');
		$this->assertFalse($free->isHeld());
		$this->isReal ? self::$server->boot() : $this->fake->failure = null;
		$this->assertGreaterThan($fence, $free->acquire());
	}

	public function testTheLog(): void
	{
		$client = new FakeClient();
		$client->lock('a')->synchronized(fn () => $client->lock('b')->acquire());
		$this->assertSame(['acquired a', 'acquired b', 'released b', 'released a'], $client->log);
	}

	public function testAClockOfTheTest(): void
	{
		$clock = new class implements ClockInterface {
			public string $now = '2030-01-01 00:00:00';

			public function now(): \DateTimeImmutable
			{
				return new \DateTimeImmutable($this->now);
			}
		};
		$client = new FakeClient($clock);
		$lock = $client->lock('a', 60.0);
		$lock->acquire();
		$clock->now = '2030-01-01 00:00:59.5';
		$this->assertSame(0.5, $lock->remaining());
		$clock->now = '2030-01-01 00:01:00';
		$this->assertFalse($lock->isHeld());
	}
}
