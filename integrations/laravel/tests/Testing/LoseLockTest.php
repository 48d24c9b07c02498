<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Testing;

use App\Jobs\ScriptedJob;
use Closure;
use DomainException;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Queue;
use Illuminate\Support\Facades\Route;
use PHPUnit\Framework\AssertionFailedError;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\FencedRoute;
use RedisLock\Laravel\Testing\InteractsWithLocks;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\StaleFenceException;

/** loseLock() on each database and store. LoseLockInMemoryTest has the set-up of a new application. */
final class LoseLockTest extends DatabaseTestCase
{
	use InteractsWithLocks;

	protected const USES_MYSQL = true;

	public static function setUps(): iterable
	{
		foreach (['sqlite', 'pgsql', 'mysql'] as $kind) {
			yield "$kind, array" => [$kind, 'array', false];
			yield "$kind, array, in a transaction" => [$kind, 'array', true];
		}
		yield 'redislock' => ['sqlite', 'redislock', false];
		yield "Laravel's driver, in a transaction" => ['sqlite', 'stock', true];
	}

	#[DataProvider('setUps')]
	public function testEachWayToWriteIsRejectedAndItsRetrySucceeds(string $kind, string $store, bool $wrap): void
	{
		$this->useDatabase($kind);
		config(['cache.default' => $store]);
		if ($wrap) {
			DB::beginTransaction();
		}
		$ways = [
			static fn () => self::add(),
			static fn () => DB::transaction(self::add(...)),
			static fn () => Fenced::once('id', self::add(...)),
			static fn (ScriptedJob $job) => $job->fencedTransaction(self::add(...)),
			// A job that has caught the rejection cannot write afterwards either.
			static fn () => [rescue(static fn () => DB::transaction(self::add(...)), report: false), self::add()],
		];
		foreach ($ways as $way) {
			$before = self::counter();
			$reads = [];
			$run = function () use ($way, &$reads): void {
				$this->runSynchronously(static function (ScriptedJob $job) use ($way, &$reads): void {
					$reads[] = self::counter();
					$way($job);
				}, [Fenced::writes('a')]);
			};
			$this->assertNull($this->loseLock('a', $run));
			$this->assertSame([[$before], $before, (int) $wrap], [$reads, self::counter(), DB::transactionLevel()]);
			$run();
			$this->assertGreaterThan($before, self::counter());
		}
	}

	#[TestWith(['array'])]
	#[TestWith(['redislock'])]
	public function testTheNewerHolderHasTakenTheRealLock(string $store): void
	{
		$this->useDatabase('sqlite');
		config(['redislock.fence_by_prefix' => true]);
		$work = static function (ScriptedJob $job) use (&$seen): void {
			try {
				self::add();
			} catch (\Exception $problem) {
				$seen = [$problem->getPrevious(), $job->renewFence()];
			}
		};
		$this->loseLock('a', fn () => $this->runSynchronously($work, [Fenced::writes('a')->onStore($store)]), $store);
		[$stale, $isRenewed] = $seen;
		$this->assertInstanceOf(StaleFenceException::class, $stale);
		$this->assertFalse($isRenewed);
		$this->assertSame([$stale->largest], $this->column('SELECT fence FROM redislock_fences WHERE fence > 0'));
		$this->assertTrue(($next = Cache::store($store)->lock('a', 10))->get());
		$this->assertGreaterThan($stale->largest, $next->fence());
	}

	public function testAWorkerRetriesTheJob(): void
	{
		$this->useDatabase('sqlite');
		dispatch(new ScriptedJob(self::add(...), [Fenced::writes('a')]));
		$options = new WorkerOptions(sleep: 0, maxTries: 2);
		$counters = $this->loseLock('a', fn (): array => array_map(function () use ($options): int {
			$this->workNextJob('database', $this->id, $options);
			return self::counter();
		}, [1, 2]));
		$this->assertSame([[0, 1], 0], [$counters, Queue::size()]);
	}

	public function testARouteReturnsItsResponse(): void
	{
		$this->useDatabase('sqlite');
		Route::post('/add', static fn () => self::add())->middleware(FencedRoute::using('a'));
		$this->loseLock('a', fn () => $this->postJson('/add'))->assertServerError();
		$this->assertSame(0, self::counter());
	}

	public function testTheRejectionOfACallbackIsCaught(): void
	{
		$this->useDatabase('sqlite');
		$this->loseLock('a', static fn () => Fenced::writes('a')->run(static fn () => self::add()));
		$this->assertSame(0, self::counter());
	}

	public function testATestThatProvesNothingFails(): void
	{
		$this->useDatabase('sqlite');
		$run = fn (Closure $work, Fenced $lock): Closure => fn () => $this->runSynchronously($work, [$lock]);
		$a = Fenced::writes('a');
		$cases = [
			['other locks: "b"', $run(self::add(...), Fenced::writes('b'))],
			['made no fenced write', $run(self::add(...), Fenced::writes('a')->fenceWrites(false))],
			['made no fenced write', $run(self::counter(...), $a)],
			['committed no fenced write', $run(static fn () => DB::transaction(self::counter(...)), $a)],
			['instead of queueing it', static fn () => Queue::push(new ScriptedJob(self::add(...), [$a]))],
		];
		foreach ($cases as [$message, $callback]) {
			$this->assertThrows(fn () => $this->loseLock('a', $callback), AssertionFailedError::class, $message);
		}
		$this->runNextJob();
		$this->assertSame(3, self::counter(), 'a later holder is left alone');
	}

	public function testAnotherExceptionComesThrough(): void
	{
		$this->useDatabase('sqlite');
		$this->expectException(DomainException::class);
		$this->loseLock('a', function (): void {
			rescue(fn () => $this->runSynchronously(self::add(...), [Fenced::writes('a')]), report: false);
			throw new DomainException();
		});
	}

	private static function add(): int
	{
		return DB::table('counters')->where('id', 1)->increment('n');
	}

	private static function counter(): int
	{
		return DB::table('counters')->where('id', 1)->value('n');
	}
}
