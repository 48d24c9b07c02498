<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Jobs\ScriptedJob;
use App\Models\Counter;
use Closure;
use DomainException;
use Illuminate\Database\QueryException;
use Illuminate\Foundation\Testing\DatabaseTransactionsManager;
use Illuminate\Log\Events\MessageLogged;
use Illuminate\Support\Facades\Blade;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\Facades\Exceptions;
use Illuminate\Support\Facades\Queue;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Common\Support\Holder;
use RedisLock\ConnectionException;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;
use RedisLock\Pdo\StaleFenceException;
use RuntimeException;

/** The contract of Fenced::run(). */
final class RunTest extends RunTestCase
{
	public function testItPassesNoArgumentAndReturnsTheResult(): void
	{
		$this->useDatabase('sqlite');
		Bus::fake();
		Queue::fake();
		Event::fake();
		$this->assertSame([], self::fenced(static fn (...$arguments): array => $arguments));
		$this->assertFalse(self::fenced(static fn (): bool => false));
		$this->assertSame(0, self::fenced(DB::transactionLevel(...)));
		$once = static fn (): ?bool => Fenced::once('a', self::add(...));
		$this->assertSame([true, null], [self::fenced($once), self::fenced($once)]);
		$this->assertCounters(1, 0);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testARejectedWriteIsALossHoweverItIsWrapped(string $kind): void
	{
		$this->useDatabase($kind);
		$late = $this->addTooLate(...);
		$wrap = static fn ($problem) => throw new DomainException('', 0, $problem);
		$shapes = [
			'a statement' => $late,
			'a view' => static fn () => Blade::render('{{ $late() }}', ['late' => $late]),
			'a synchronous job' => static fn () => dispatch_sync(new ScriptedJob($late, [])),
			'an inner lock' => static fn () => self::fenced($late, 2),
			'after a commit' => static fn () => DB::transaction(static fn () => DB::afterCommit($late)),
			'swallowed' => static fn () => rescue($late, report: false),
			"the application's exception" => static fn () => rescue($late, $wrap, report: false),
		];
		foreach ($shapes as $shape => $work) {
			try {
				self::fenced($work);
				$this->fail("Nothing was thrown for: $shape");
			} catch (LostException $loss) {
				$this->assertStringContainsString(StaleFenceException::class, (string) $loss, $shape);
			}
		}
		$this->assertSame([71, 72], [self::add(), self::fenced(self::add(...))]);
	}

	public function testEarlierCommitsStay(): void
	{
		$this->useDatabase('sqlite');
		$work = fn (): array => [self::add(Counter::find(2)), $this->addTooLate()];
		$this->assertThrows(static fn () => self::fenced($work), LostException::class);
		$this->assertCounters(10, 1);
	}

	public function testALossIsNotHiddenByTheCallbacksOwnException(): void
	{
		$work = function (): void {
			Cache::lock('a')->forceRelease();
			try {
				$this->until(static fn () => Fenced::checkpoint());
			} catch (LostException) {
				throw new DomainException();
			}
		};
		$this->assertThrows(
			static fn () => (new Fenced('a'))->expireAfter(3)->run($work),
			static fn (LostException $loss): bool => $loss->getPrevious() instanceof DomainException,
		);
	}

	public function testADatabaseErrorIsOnlyALossIfTheLockIsLost(): void
	{
		$this->useDatabase('sqlite');
		config(['cache.default' => 'array']);
		Exceptions::fake();
		$fail = static fn () => DB::table('absent')->delete();
		$this->assertThrows(static fn () => self::fenced($fail), QueryException::class);
		$work = static function () use ($fail): void {
			Cache::lock('counter:1')->forceRelease();
			rescue($fail, static fn ($problem) => throw new RuntimeException('', 0, $problem), report: false);
		};
		$this->assertThrows(static fn () => self::fenced($work), LostException::class);
	}

	/** MariaDB does the same by default since 11.6. It fails the write before our commit can check the token. */
	public function testAConflictWithTheNextHolderAtRepeatableReadIsALoss(): void
	{
		$this->useDatabase('pgsql');
		Exceptions::fake();
		DB::statement("SET default_transaction_isolation = 'repeatable read'");
		$work = function (): void {
			Cache::lock('counter:1')->forceRelease();
			DB::transaction($this->addTooLate(...));
		};
		$this->assertThrows(
			static fn () => self::fenced($work),
			static fn (LostException $loss): bool => $loss->getPrevious()->getCode() === '40001',
		);
		$this->assertCounters(10, 0);
	}

	public function testALossAfterTheWorkIsOnlyReported(): void
	{
		Exceptions::fake();
		$work = static function (): string {
			Cache::lock('a')->forceRelease();
			return 'done';
		};
		$this->assertSame('done', (new Fenced('a'))->run($work));
		Exceptions::assertReported(
			static fn (LostException $loss): bool => str_contains($loss->getMessage(), 'before the callback was done'),
		);
	}

	public function testAHeldLockAndAFailedRedisKeepTheCallbackFromRunning(): void
	{
		$this->useDatabase('sqlite');
		$again = fn () => Fenced::writes('counter:1')->waitFor(0)->run($this->fail(...));
		$this->assertThrows(
			static fn () => self::fenced($again),
			NotAcquiredException::class,
			'is held by another lock object in this process. The callback has not run.',
		);
		config(['redislock.timeout' => 0.2]);
		$this->assertThrows(
			fn () => Fenced::writes('a')->onStore('dead')->run($this->fail(...)),
			ConnectionException::class,
		);
	}

	public function testItHonorsAMinimumHoldAndALimit(): void
	{
		(new Fenced('a'))->holdAtLeast(600)->run(time(...));
		$this->assertFalse(Cache::lock('a', 5)->get());
		$ofTwo = static fn (Closure $work): mixed => (new Fenced('b'))->atMost(2)->run($work);
		$third = fn () => $this->assertThrows(fn () => $ofTwo($this->fail(...)), NotAcquiredException::class);
		$ofTwo(static fn () => $ofTwo($third));
	}

	public function testTheHolderDetailsNameTheCallback(): void
	{
		$label = (new Fenced('a'))->run(fn (): string => Holder::find($this->store()->client(), 'a')->label);
		$this->assertSame('RunTest.php:' . (__LINE__ - 1), $label);
	}

	public function testItsWarningsDoNotSpeakOfAJob(): void
	{
		$this->useDatabase('sqlite');
		$lines = [];
		Event::listen(static function (MessageLogged $event) use (&$lines): void {
			$lines[] = $event->message;
		});
		config(['redislock.fenced.wait' => 5]);
		Fenced::writes('a')->run(time(...));
		$this->useEnvironment('local');
		(new Fenced('c'))->onStore('database')->run(time(...));
		$this->assertCount(2, $lines);
		$this->assertSame([], preg_grep('/job|middleware/i', $lines));
	}

	#[TestWith([null])]
	#[TestWith(['main'])]
	#[TestWith(['second'])]
	public function testOnlyTheApplicationsTransactionOnAFencedConnectionIsRefused(?string $ofTest): void
	{
		$this->useDatabase('pgsql');
		if ($ofTest !== null) {
			$manager = app()->instance('db.transactions', new DatabaseTransactionsManager([$ofTest]));
			DB::setTransactionManager($manager);
			DB::connection($ofTest)->setTransactionManager($manager)->beginTransaction();
		}
		$run = static fn (): int => self::fenced(self::add(...));
		$this->assertThrows(static fn () => DB::transaction($run), LogicException::class, 'inside a transaction');
		$this->assertSame(1, DB::connection('unlisted')->transaction($run));
	}

	public function testTheRefusalNamesARemedyForATransactionOnAnotherConnection(): void
	{
		$this->useDatabase('pgsql');
		config(['redislock.fence_connections' => ['main', 'second']]);
		$import = fn (Fenced $lock) => DB::connection('second')->transaction(fn () => $lock->run(self::add(...)));
		$this->assertThrows(fn () => $import(Fenced::writes('a')), LogicException::class, 'fenceWrites([...])');
		$this->assertSame(1, $import(Fenced::writes('a')->fenceWrites(['main'])));
	}

	public function testALocalLockHasTheOrdinaryLease(): void
	{
		$this->useDatabase('sqlite');
		$this->app['env'] = 'local';
		$expiry = static fn (): int => DB::table('cache_locks')->max('expiration');
		$end = Fenced::writes('a')->onStore('database')->run($expiry);
		$this->assertLessThanOrEqual(time() + 30, $end);
	}

	public function testGeneratorsAndQueueOptionsAreRefused(): void
	{
		$this->assertThrows(fn () => (new Fenced('a'))->run(static fn () => yield), LogicException::class, 'generator');
		foreach (['dontRelease' => [], 'releaseAfter' => [5], 'requeueFor' => [5]] as $option => $arguments) {
			$fenced = (new Fenced('a'))->$option(...$arguments);
			$this->assertThrows(fn () => $fenced->run($this->fail(...)), LogicException::class, "$option()");
		}
	}
}
