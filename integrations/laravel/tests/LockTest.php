<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use App\Jobs\FencedJob;
use App\Jobs\OverlappingJob;
use App\RedisLogin;
use Exception;
use Illuminate\Contracts\Cache\LockTimeoutException;
use Illuminate\Queue\Middleware\WithoutOverlapping;
use Illuminate\Support\Facades\Cache;
use InvalidArgumentException;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\ApplicationTestCase;
use TypeError;

/** Cache::lock(), as Laravel's documentation describes it. */
final class LockTest extends ApplicationTestCase
{
	#[DataProvider('clients')]
	public function testGetAndRelease(string $client): void
	{
		$this->useClient($client);
		$lock = Cache::lock('a', 10);
		$this->assertTrue($lock->get());
		$this->assertFalse(Cache::lock('a', 10)->get());
		$this->assertTrue($lock->release());
		$this->assertFalse($lock->release());
		$this->assertTrue(Cache::lock('a', 10)->get());
	}

	public function testWithACallback(): void
	{
		$this->assertSame('result', Cache::lock('a', 10)->get(function () {
			$this->assertFalse(Cache::lock('a', 10)->get(fn () => $this->fail('called without the lock')));
			return 'result';
		}));
		$this->assertSame('result', Cache::lock('a', 10)->block(1, fn () => 'result'));
		foreach (['get', 'block'] as $method) {
			try {
				Cache::lock('a', 10)->$method(...($method === 'get' ? [] : [1]), ...[fn () => throw new Exception('of the callback')]);
				$this->fail('the exception is lost');
			} catch (Exception $exception) {
				$this->assertSame('of the callback', $exception->getMessage());
			}
		}
		$this->assertTrue(Cache::lock('a', 10)->get());
	}

	/** get() has a shorter way for a closure. */
	#[TestWith(['get', []])]
	#[TestWith(['block', [0]])]
	public function testTheLockDuringItsCallback(string $method, array $wait): void
	{
		$lock = Cache::lock('a', 10);
		$lock->$method(...$wait, callback: function () use ($lock): void {
			$this->assertSame((int) $this->redis()->get("{{$this->key('a')}}:redislock:fence"), $lock->fence());
			$this->assertTrue($lock->isOwnedByCurrentProcess());
			$this->assertFalse($lock->get(fn () => $this->fail('got it twice')));
			$this->assertSame($this->redis()->get($this->key('a')), $lock->owner());
			$this->assertTrue($lock->refresh(100));
			$this->assertGreaterThan(10, $this->redis()->ttl($this->key('a')));
		});
		$this->assertFalse($this->redis()->get($this->key('a')));

		$lock = Cache::lock('a', 10);
		$owner = $lock->owner();
		$this->assertSame($owner, $lock->$method(...$wait, callback: fn () => $this->redis()->get($this->key('a'))));
	}

	public function testALockThatWasRefusedCanStillReleaseByItsOwner(): void
	{
		$lock = Cache::lock('a', 10);
		$this->assertTrue(Cache::lock('a', 10, $lock->owner())->get());
		$this->assertFalse($lock->get(fn () => $this->fail('called without the lock')));
		$this->assertTrue($lock->release());
	}

	/** @return array<string, array{\Closure(callable): mixed, string}> */
	public static function waysToIgnoreTheRelease(): array
	{
		return [
			'get' => [fn (callable $work) => Cache::lock('a', 10)->get($work), 'a'],
			'block' => [fn (callable $work) => Cache::lock('a', 10)->block(1, $work), 'a'],
			'WithoutOverlapping' => [
				fn (callable $work) => (new WithoutOverlapping('a'))->handle(new OverlappingJob('a'), $work),
				'laravel-queue-overlap:App\Jobs\OverlappingJob:a',
			],
		];
	}

	/** Only a caller that waits for the answer can learn that the paused server gives none. */
	#[DataProvider('waysToIgnoreTheRelease')]
	public function testAReleaseIsAwaitedByDefault(\Closure $run, string $name): void
	{
		config(['redislock.timeout' => 1]);
		$problems = $this->collectReports();
		$redis = $this->redis();
		try {
			$run(fn () => $redis->rawCommand('CLIENT', 'PAUSE', '60000', 'WRITE'));
		} finally {
			$redis->rawCommand('CLIENT', 'UNPAUSE');
		}
		$this->assertCount(1, $problems);
		$this->assertStringStartsWith('release was sent, and its outcome is unknown', $problems[0]->getMessage());
	}

	public function testConfirmReleaseMustBeABoolean(): void
	{
		config(['redislock.confirm_release' => 'sometimes']);
		$this->expectExceptionMessage('redislock.confirm_release must be true or false, not "sometimes"');
		Cache::lock('a');
	}

	/** The server runs no script from the end of the work on. So whoever waited for the release would fail. */
	#[DataProvider('waysToIgnoreTheRelease')]
	public function testNobodyWaitsForAReleaseWhoseAnswerNobodyReads(\Closure $run, string $name): void
	{
		config(['redislock.confirm_release' => false]);
		$reports = $this->collectReports();
		$redis = $this->redis();
		$released = RedisLock::stats()['released'];
		try {
			$run(fn () => $redis->rawCommand('CLIENT', 'PAUSE', '60000', 'WRITE'));
			$this->assertNotFalse($redis->get($this->key($name)), 'the release has been run');
			$this->assertSame($released + 1, RedisLock::stats()['released']);
		} finally {
			$redis->rawCommand('CLIENT', 'UNPAUSE');
		}
		$this->until(fn () => $redis->get($this->key($name)) === false);
		$this->assertSame([], $reports->getArrayCopy());
	}

	/** An object that has the lock is a holder like any other, and asking again must not cost it the lock. */
	public function testTheSameObjectTwice(): void
	{
		$lock = Cache::lock('a', 10);
		$this->assertTrue($lock->get());
		$fence = $lock->fence();
		$this->assertFalse($lock->get());
		try {
			$lock->block(0);
			$this->fail('got it twice');
		} catch (LockTimeoutException) {
		}
		$this->assertSame($fence, $lock->fence());
		$this->assertTrue($lock->release());
		$this->assertFalse($this->redis()->get($this->key('a')));
		$this->assertTrue($lock->get());
		$this->assertGreaterThan($fence, $lock->fence());
	}

	public function testTheFenceGrows(): void
	{
		$last = 0;
		foreach (range(1, 3) as $round) {
			$lock = Cache::lock('a', 10);
			$this->assertNull($lock->fence());
			$lock->get();
			$this->assertGreaterThan($last, $lock->fence());
			$last = $lock->fence();
			$round === 1 ? $lock->forceRelease() : $lock->release();
		}
	}

	public function testItStaysHeldWhenTheObjectIsGone(): void
	{
		Cache::lock('a', 10)->get();
		gc_collect_cycles();
		$this->assertFalse(Cache::lock('a', 10)->get());
	}

	#[DataProvider('clients')]
	public function testHandingOverByOwner(string $client): void
	{
		$this->useClient($client);
		$lock = Cache::lock('a', 10);
		$lock->get();
		$owner = $lock->owner();
		$this->assertSame($owner, $this->redis()->get($this->key('a')));
		$this->assertFalse(Cache::restoreLock('a', 'other')->release());
		$this->assertFalse(Cache::restoreLock('a', 'other')->isOwnedByCurrentProcess());
		$this->assertFalse(Cache::restoreLock('a', 'other')->refresh(20));
		$restored = Cache::restoreLock('a', $owner);
		$this->assertTrue($restored->isOwnedByCurrentProcess());
		$this->assertSame($lock->fence(), $restored->fence());
		$this->assertTrue($restored->refresh(20));
		$this->assertEqualsWithDelta(15, $restored->remaining(), 5);
		$this->assertSame([null, 0.0], [Cache::restoreLock('a', 'other')->fence(), Cache::restoreLock('a', 'other')->remaining()]);
		$this->assertTrue($restored->release());
		$this->assertSame([null, 0.0], [$restored->fence(), $restored->remaining()]);
		$this->assertFalse($restored->release());
		$this->assertTrue(Cache::lock('a', 10)->get());
		$this->assertFalse($lock->release(), 'released what another one holds');
	}

	public function testIsOwnedBy(): void
	{
		$lock = Cache::lock('a', 10);
		$this->assertTrue($lock->isOwnedBy(null));
		$this->assertFalse($lock->isOwnedByCurrentProcess());
		$lock->get();
		$this->assertTrue($lock->isOwnedBy($lock->owner()));
		$this->assertFalse($lock->isOwnedBy(null));
		$this->assertTrue($lock->isOwnedByCurrentProcess());
		$this->assertFalse(Cache::lock('a', 10)->isOwnedByCurrentProcess());
		$lock->forceRelease();
		$this->assertFalse($lock->isOwnedByCurrentProcess());
	}

	/** Laravel's lock has its owner from the start. Code that asks early must be able to rely on the answer. */
	public function testTheOwnerBeforeAndAfter(): void
	{
		$lock = Cache::lock('a', 10);
		$owner = $lock->owner();
		$lock->get();
		$this->assertSame($owner, $lock->owner());
		$this->assertSame($owner, $this->redis()->get($this->key('a')));
		$this->assertTrue(Cache::restoreLock('a', $owner)->release());

		$lock = Cache::lock('b', 10);
		$lock->get();
		$owner = $lock->owner();
		$lock->release();
		$lock->get();
		$this->assertSame($owner, $lock->owner());
		$this->assertTrue(Cache::restoreLock('b', $owner)->release());

		// One that nobody has asked for is new every time, which is what makes repeats after a lost answer safe.
		$lock = Cache::lock('c', 10);
		$lock->get();
		$first = $this->redis()->get($this->key('c'));
		$lock->release();
		$lock->get();
		$this->assertNotSame($first, $this->redis()->get($this->key('c')));
	}

	public function testAnOwnerOfTheCaller(): void
	{
		$lock = Cache::lock('a', 10, 'me');
		$this->assertTrue($lock->get());
		$this->assertSame('me', $lock->owner());
		$this->assertFalse(Cache::lock('a', 10, 'me')->get());
		$this->assertTrue(Cache::lock('a', 10, 'me')->release());
		$this->assertFalse($lock->release());
	}

	public function testForceRelease(): void
	{
		$lock = Cache::lock('a', 10);
		$lock->get();
		Cache::lock('a')->forceRelease();
		$this->assertFalse($lock->release());
		$this->assertFalse($lock->refresh());
		$this->assertTrue(Cache::lock('a', 10)->get());
	}

	public function testALeaseThatIsOver(): void
	{
		$lock = Cache::lock('a', 1);
		$lock->get();
		// Waits for the end of the lease, and not for a time.
		$next = Cache::lock('a', 10);
		$this->assertTrue($next->block(30));
		$this->assertFalse($lock->release());
		$this->assertFalse($lock->refresh(10));
		$this->assertTrue($next->isOwnedByCurrentProcess());
	}

	public function testRefresh(): void
	{
		$lock = Cache::lock('a', 10);
		$this->assertFalse($lock->refresh());
		$lock->get();
		$this->assertTrue($lock->refresh(1000));
		$this->assertGreaterThan(900_000, $this->redis()->pttl($this->key('a')));
		$this->assertTrue($lock->refresh(1), 'a lease is never shortened');
		$this->assertGreaterThan(900_000, $this->redis()->pttl($this->key('a')));
	}

	public function testThereIsAlwaysALease(): void
	{
		$ttl = fn (string $name) => $this->redis()->pttl($this->key($name)) / 1000;
		foreach (['zero' => 0, 'none' => null] as $name => $seconds) {
			$seconds === null ? Cache::lock($name)->get() : Cache::lock($name, $seconds)->get();
			$this->assertEqualsWithDelta(86400, $ttl($name), 300);
		}
		Cache::lock('long', 2678400)->get();
		$this->assertEqualsWithDelta(\RedisLock::MAX_TTL, $ttl('long'), 300);
		Cache::lock('a', 10)->get();
		$lock = Cache::lock('b', 10);
		$lock->get();
		$lock->refresh(0);
		$this->assertEqualsWithDelta(86400, $ttl('b'), 300);
		$this->assertTrue(Cache::lock('fraction', 0.25)->get());
		$this->assertNotSame(-0.001, $ttl('fraction'), 'it has no lease');
		$this->assertLessThanOrEqual(1, $ttl('fraction'));

		config(['redislock.forever' => 7200, 'cache.stores.own' => ['driver' => 'redislock', 'forever' => 3600, 'prefix' => "$this->id:"]]);
		Cache::purge('redislock');
		Cache::lock('set')->get();
		$this->assertEqualsWithDelta(7200, $ttl('set'), 300);
		Cache::store('own')->lock('own')->get();
		$this->assertEqualsWithDelta(3600, $ttl('own'), 300);
	}

	/** Laravel's own lock is the judge of what is a number of seconds. */
	public function testWhatIsNoNumberOfSeconds(): void
	{
		$leases = ['5', ' 5', '5.5', 5.5, true, false, '5 minutes', '', 'abc', [5], NAN, new \DateInterval('PT5M'), now()->addMinutes(5)];
		foreach ($leases as $index => $seconds) {
			$took = [];
			foreach (['stock', 'redislock'] as $store) {
				try {
					$took[$store] = Cache::store($store)->lock("$store:$index", $seconds)->get();
				} catch (TypeError $error) {
					$took[$store] = TypeError::class;
				}
			}
			$this->assertSame($took['stock'], $took['redislock'], 'lease number ' . $index);
		}
		$lock = Cache::lock('a', 10);
		foreach ([
			'The TTL of a lock must be a number of seconds, not \'5 minutes\'' => fn () => Cache::lock('a', '5 minutes'),
			'The TTL of a lock must be a number of seconds, not array' => fn () => $lock->refresh([5]),
			'The wait of a lock must be a number of seconds, not \'1 minute\'' => fn () => $lock->block('1 minute'),
		] as $message => $use) {
			try {
				$use();
				$this->fail("no error: $message");
			} catch (TypeError $error) {
				$this->assertSame($message, $error->getMessage());
			}
		}
		$this->assertSame(0, $this->redis()->exists($this->key('a')));
	}

	/** Laravel's own lock would be held for ever after "$deadline - time()" became negative. */
	public function testALeaseThatCannotBeIsRefused(): void
	{
		// With servers of its own, the store cannot go beyond the limit of the extension.
		config(['cache.stores.redislock.servers' => "redis://127.0.0.1:$_SERVER[TEST_REDIS_PORT]"]);
		$lock = Cache::lock('a', 10);
		foreach ([-1, -0.5, 2678401, 99999999, PHP_INT_MAX, INF] as $seconds) {
			foreach ([fn () => Cache::lock('a', $seconds), fn () => $lock->refresh($seconds)] as $use) {
				try {
					$use();
					$this->fail("took a lease of $seconds seconds");
				} catch (InvalidArgumentException $problem) {
					$this->assertSame(
						'The TTL of a lock must be 1 to 2678400 seconds, or 0 to use the setting redislock.forever, not ' . var_export($seconds, true),
						$problem->getMessage(),
					);
				}
			}
		}
	}

	/** @return array<string, array{mixed}> */
	public static function wrongMaximums(): array
	{
		return ['zero' => [0], 'text' => ['a day'], 'nothing' => [null], 'too long' => [2678401], 'for ever' => [INF], 'not a number' => [NAN]];
	}

	#[DataProvider('wrongMaximums')]
	public function testAMaximumThatIsNone(mixed $seconds): void
	{
		config(['redislock.forever' => $seconds]);
		$this->expectException(InvalidArgumentException::class);
		$this->expectExceptionMessage('redislock.forever');
		Cache::lock('a');
	}

	/** The user is that of the connection, and its password is not used. */
	public function testAPasswordThatChanges(): void
	{
		$this->redis()->rawCommand('ACL', 'SETUSER', 'tokens', 'on', '>fresh', '~*', '&*', '+@all');
		config([
			'database.redis.default.username' => 'tokens',
			'database.redis.default.password' => 'stale',
			'redislock.login' => RedisLogin::class,
		]);
		$this->assertTrue(Cache::lock('a', 10)->get());
		$this->assertStringContainsString(' user=tokens ', $this->redis()->rawCommand('CLIENT', 'LIST'));
	}

	public function testATimeoutThatIsNone(): void
	{
		config(['redislock.timeout' => '5 s']);
		$this->expectException(InvalidArgumentException::class);
		$this->expectExceptionMessage('redislock.timeout must be a number of seconds, or null, not "5 s"');
		Cache::lock('a');
	}

	public function testNamesThatCannotBeOne(): void
	{
		foreach (['', 'a}:redislock:b'] as $name) {
			try {
				Cache::lock($name, 10)->get();
				$this->fail("took the name $name");
			} catch (InvalidArgumentException $exception) {
				$this->assertStringContainsString('name', $exception->getMessage());
			}
		}
		try {
			Cache::lock('a', 10, '');
			$this->fail('took an empty owner');
		} catch (InvalidArgumentException) {
		}
		foreach ([str_repeat('a', 256), 'handoff:1'] as $owner) {
			try {
				Cache::lock('a', 10, $owner)->get();
				$this->fail("took the owner $owner");
			} catch (InvalidArgumentException) {
				$this->assertSame(0, $this->redis()->exists($this->key('a')));
			}
		}
		try {
			Cache::restoreLock('a', 'handoff:1')->release();
			$this->fail('took an owner that is none');
		} catch (InvalidArgumentException) {
		}
		foreach (["zero\0byte", 'ä {tag} *', str_repeat('a', 1024)] as $name) {
			$this->assertTrue(Cache::lock($name, 10)->get());
			$this->assertFalse(Cache::lock($name, 10)->get());
		}
	}

	public function testWaitingInVain(): void
	{
		Cache::lock('a', 100)->get();
		try {
			Cache::lock('a', 10)->block(1);
			$this->fail('got it');
		} catch (LockTimeoutException $exception) {
			$this->assertStringContainsString('"a" was still held by another owner', $exception->getMessage());
		}
	}

	public function testWaitingForOneself(): void
	{
		$message = '"a" was still held by another lock object in this process';
		$wait = function () use (&$message): void {
			try {
				Cache::lock('a', 10)->block(0);
				$this->fail('got it');
			} catch (LockTimeoutException $exception) {
				$this->assertStringContainsString($message, $exception->getMessage());
			}
		};
		Cache::lock('a', 100)->get($wait);
		(new Fenced('a'))->handle(new FencedJob('a'), $wait);
		$lock = Cache::lock('a', 100);
		$lock->get();
		$this->redis()->set($this->key('a'), 'somebody');
		$this->assertFalse($lock->release());
		$message = '"a" was still held by another owner';
		$wait();
		// Permits of that name have nothing to do with it.
		(new Fenced('a'))->atMost(2)->handle(new FencedJob('a'), $wait);
	}

	/** A child that ends must not free what its parent holds, not even by the `finally` of a callback. */
	public function testAChildDoesNotReleaseTheLockOfItsParent(): void
	{
		$lock = Cache::lock('a', 100);
		$lock->get();
		$lock->owner();
		$child = pcntl_fork();
		if ($child === 0) {
			$released = $lock->release();
			// Without PHPUnit's shutdown functions.
			posix_kill(posix_getpid(), $released ? SIGTERM : SIGKILL);
		}
		pcntl_waitpid($child, $status);
		$this->assertSame(SIGKILL, pcntl_wtermsig($status), 'the child has released it');
		$this->assertTrue($lock->isOwnedByCurrentProcess());
		$this->assertTrue($lock->release());
	}
}
