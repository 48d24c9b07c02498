<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Locking;

use App\Models\Counter;
use Closure;
use DomainException;
use Illuminate\Log\Events\MessageLogged;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use Illuminate\Support\LazyCollection;
use InvalidArgumentException;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Testing\InteractsWithLocks;
use RedisLock\Laravel\Tests\Support\Process;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\Laravel\Writes\FencedPdo;
use RedisLock\LostException;
use RedisLock\NotAcquiredException;

enum ListedLock: string
{
	case Ledger = 'ledger';
}

/** Fenced::run() with a list of locks. */
final class RunListTest extends RunTestCase
{
	use InteractsWithLocks;

	private const BOTH = ['counter:2', 'counter:1'];

	/** Adds 1 to both counters, in a process of its own. Its arguments are the names, and the number of calls. */
	private const WORKER = <<<'CODE'
		config(['database.default' => 'main', 'database.connections.main' => json_decode($argv[2], true)]);
		$add = fn ($counter) => $counter->forceFill(['n' => $counter->n + 1])->save();
		$work = fn () => App\Models\Counter::orderBy('id')->get()->each($add);
		for ($left = $argv[4]; $left > 0; $left--) {
			RedisLock\Laravel\Fenced::writes(explode(',', $argv[3]))->waitFor(60)->run($work);
		}
		CODE;

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testRivalsWithOverlappingListsLoseNoUpdate(string $kind): void
	{
		$this->useDatabase($kind);
		// Each pair has another lock in common.
		$workers = array_map(fn (string $names): Process => $this->worker($names, 10), ['b,a', 'b,c', 'c,a']);
		foreach ($workers as $worker) {
			$this->assertSame([0, ''], [$worker->wait(), $worker->output()]);
		}
		$this->assertCounters(30, 30);
	}

	#[TestWith(['a', 'b'])]
	#[TestWith(['b', 'a'])]
	public function testItHoldsNoLockWhileItWaitsForAnother(string $busy, string $free): void
	{
		$this->useDatabase('sqlite');
		$client = $this->store()->client();
		$rival = $client->lock($busy, 600);
		$rival->acquire();
		$worker = $this->worker('a,b', 1);
		$this->until(static fn (): bool => $client->inspect($busy)['waiters']);
		$this->assertFalse($client->inspect($free)['held']);
		$this->assertSame([], $this->column('SELECT fence FROM redislock_fences WHERE fence > 0'));
		$rival->release();
		$this->assertSame([0, ''], [$worker->wait(), $worker->output()]);
		$this->assertCounters(1, 1);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testOnceIsRejectedAfterTheLossOfAnyLockAndThenRunsOnce(string $kind): void
	{
		$this->useDatabase($kind);
		$names = ['counter:2', 'ledger', 'counter:1'];
		$once = static fn (): ?bool => Fenced::once('transfer', self::move(...));
		foreach ($names as $lost) {
			$late = function () use ($lost, $once): void {
				Counter::find(1);
				$resource = $this->database->driver === 'sqlite' ? 'CAST(resource AS TEXT)' : 'resource';
				$this->database->pdo->exec("UPDATE redislock_fences SET fence = fence + 1 WHERE $resource = '$lost'");
				$once();
			};
			$this->assertThrows(static fn () => self::locked($names, $late), LostException::class, $lost);
			$this->assertCounters(0, 0);
			$this->assertNothingIsLeft();
		}
		$this->assertSame([true, null], [self::locked($names, $once), self::locked($names, $once)]);
		$this->assertCounters(-1, 1);
	}

	#[TestWith(['counter:1'])]
	#[TestWith(['counter:2'])]
	public function testACheckpointNoticesTheLossOfEitherLock(string $lost): void
	{
		$work = function () use ($lost): void {
			Cache::lock($lost)->forceRelease();
			Cache::lock($lost, 600)->get();
			$this->until(static fn () => Fenced::checkpoint());
		};
		$run = static fn () => (new Fenced(self::BOTH))->fenceWrites(false)->expireAfter(1)->run($work);
		$this->assertThrows($run, LostException::class, $lost);
	}

	public function testAnApplicationsTestCanLoseOrHoldEitherLock(): void
	{
		$this->useDatabase('sqlite');
		config(['cache.default' => 'array']);
		$transfer = static fn () => Fenced::writes(self::BOTH)->waitFor(0.01)
			->run(static fn () => DB::transaction(self::move(...)));
		foreach (self::BOTH as $name) {
			$this->loseLock($name, $transfer);
			Cache::lock($name, 60)->get(fn () => $this->assertThrows($transfer, NotAcquiredException::class, $name));
		}
		$transfer();
		$this->assertCounters(-1, 1);
	}

	public function testTheFormsOfAList(): void
	{
		$this->useDatabase('sqlite');
		$held = static fn (): array => array_column(RunningLock::all(), 'name');
		$forms = [
			[['wallet:10', 'wallet:9', 'order:100', 'wallet:9'], ['order:100', 'wallet:9', 'wallet:10']],
			[['to' => 'b', 'from' => 'a'], ['a', 'b']],
			[['7', '07', '10', '7.0'], ['07', '10', '7', '7.0']],
			[[ListedLock::Ledger, 'ledger'], ['ledger']],
			[collect([2, 1])->map(static fn (int $id): string => "counter:$id"), ['counter:1', 'counter:2']],
			[array_fill(0, 101, 'a'), ['a']],
		];
		foreach ($forms as [$names, $expected]) {
			$this->assertSame($expected, Fenced::writes($names)->run($held));
		}
		$hundred = array_map(static fn (int $id): string => "counter:$id", range(100, 1));
		$this->assertSame(1, self::locked($hundred, self::add(...)));
		$this->assertSame([100], $this->column('SELECT COUNT(*) FROM redislock_fences WHERE fence > 0'));
		$this->assertNothingIsLeft();
	}

	public function testABadListIsRefusedBeforeAnyLock(): void
	{
		$this->useDatabase('sqlite');
		$counter = Counter::find(1);
		$lists = [
			'1 to 100 different names, not 0' => [],
			'1 to 100 different names, not 101' => array_map(strval(...), range(0, 100)),
			'type int' => ['a', 7],
			'type null' => ['a', null],
			'type array' => [['a', 'b']],
			'1 to 1024 bytes' => ['a', ''],
			'a whole model' => ['a', $counter],
			'contains a whole model' => ['a', "counter:$counter"],
			'with braces' => Counter::all(),
		];
		foreach ($lists as $message => $names) {
			$run = static fn () => Fenced::writes($names)->run(static fn () => $counter);
			$this->assertThrows($run, InvalidArgumentException::class, $message);
		}
		$this->assertNull($this->store()->client()->inspect('a')['fence']);
	}

	public function testAnEndlessListIsRefusedAtItsFirstNameTooMany(): void
	{
		$names = function (): iterable {
			yield from array_map(strval(...), range(1, 101));
			$this->fail('It has read on');
		};
		foreach ([$names(), LazyCollection::make($names)] as $list) {
			$this->assertThrows(static fn () => Fenced::writes($list), InvalidArgumentException::class, '1 to 100');
		}
		$repeated = LazyCollection::times(PHP_INT_MAX, static fn () => 'a');
		$this->assertThrows(static fn () => Fenced::writes($repeated), InvalidArgumentException::class, 'repeated');
		$this->assertEquals(Fenced::writes(['a']), Fenced::writes($repeated->take(1000)));
	}

	public function testAJobTakesAListInTheSameOrder(): void
	{
		$this->useDatabase('sqlite');
		$work = static function () use (&$held): void {
			$held = array_column(RunningLock::all(), 'name');
			Fenced::once('transfer', self::move(...));
		};
		$this->runSynchronously($work, [Fenced::writes(['wallet:10', 'wallet:9', 'order:100', 'wallet:9'])]);
		$this->assertSame(['order:100', 'wallet:9', 'wallet:10'], $held);
		$this->assertCounters(-1, 1);
		$this->assertNothingIsLeft();
	}

	public function testATransactionIsRefused(): void
	{
		$this->useDatabase('sqlite');
		$inTransaction = static fn () => DB::transaction(static fn () => self::locked(self::BOTH, self::move(...)));
		$this->assertThrows($inTransaction, LogicException::class, 'cannot start inside a transaction');
		$again = static fn () => Fenced::writes(self::BOTH)->waitFor(0.01)->run(self::move(...));
		$this->assertThrows(static fn () => self::fenced($again, 2), NotAcquiredException::class, 'not re-entrant');
		$this->assertCounters(0, 0);
		$this->assertNothingIsLeft();
	}

	public function testABusyLockInTheCallbackRepeatsNothingAndIsLoggedOnce(): void
	{
		$this->useDatabase('sqlite');
		$warnings = [];
		Event::listen(static function (MessageLogged $event) use (&$warnings): void {
			$warnings[] = $event->message;
		});
		$work = static fn () => [self::move(), Fenced::writes('counter:2')->waitFor(0)->run(self::move(...))];
		$this->assertThrows(static fn () => self::locked(self::BOTH, $work), NotAcquiredException::class);
		$this->assertCount(1, preg_grep('/had already written/', $warnings));
		$this->assertCounters(-1, 1);
	}

	public function testEachLockHasTheMinimumHoldButOnlyAfterASuccess(): void
	{
		$this->useDatabase('sqlite');
		$fenced = Fenced::writes(self::BOTH)->waitFor(0)->holdAtLeast(600);
		$this->assertThrows(static fn () => $fenced->run(static fn () => throw new DomainException()));
		$this->assertNothingIsLeft();
		$fenced->run(self::move(...));
		$this->assertSame([true, true], array_map($this->isHeld(...), self::BOTH));
	}

	/** @param list<string> $names */
	private static function locked(array $names, Closure $work): mixed
	{
		return Fenced::writes($names)->expireAfter(3600)->run($work);
	}

	private static function move(): void
	{
		Counter::find(1)->decrement('n');
		Counter::find(2)->increment('n');
	}

	private function worker(string $names, int $calls): Process
	{
		$settings = json_encode($this->database->settings());
		return $this->phpProcess('-r', Process::EVALUATE, self::WORKER, $settings, $names, "$calls");
	}

	private function isHeld(string $name): bool
	{
		return $this->store()->client()->inspect($name)['held'];
	}

	/** The next job finds the locks free, and its connection as it was. */
	private function assertNothingIsLeft(): void
	{
		$this->assertSame([false, false], array_map($this->isHeld(...), self::BOTH));
		$this->assertSame([[], 0], [RunningLock::all(), DB::transactionLevel()]);
		$this->assertNotInstanceOf(FencedPdo::class, DB::getPdo());
	}
}
