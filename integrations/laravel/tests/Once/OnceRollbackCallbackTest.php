<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use Closure;
use DomainException;
use Illuminate\Support\Facades\DB;
use PDOException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RuntimeException;

/** An afterRollBack() callback of a failed once() throws. */
#[Group('since-12')]
final class OnceRollbackCallbackTest extends RunTestCase
{
	/** @var list<string> */
	private array $ran = [];

	#[TestWith(['pgsql', 'nothing', false])]
	#[TestWith(['pgsql', 'nothing', true])]
	#[TestWith(['pgsql', 'a transaction', false])]
	#[TestWith(['mysql', 'a transaction', true])]
	#[TestWith(['sqlite', 'once()', false])]
	#[TestWith(['pgsql', 'once()', true])]
	public function testEachCallbackRunsOnceAndTheCallerGoesOn(string $kind, string $around, bool $isFenced): void
	{
		$this->useDatabase($kind);
		$reports = $this->collectReports();
		$once = $isFenced ? Fenced::once(...) : Once::run(...);
		$work = function () use ($once): void {
			self::add();
			$this->assertThrows(fn () => $once('inner', $this->giveUp(...)), RuntimeException::class, 'no mail');
			DB::afterCommit($this->step('committed'));
		};
		$caller = match ($around) {
			'nothing' => $work,
			'a transaction' => static fn () => DB::transaction($work),
			'once()' => static fn () => $once('outer', $work),
		};
		if ($isFenced) {
			self::fenced($caller);
		} else {
			$caller();
		}
		$this->rollBackOtherWork();

		$this->assertSame(['refunded', 'no mail', 'no log', 'cleaned up', 'committed'], $this->ran);
		$this->assertSame(['no log'], array_map(static fn ($problem) => $problem->getMessage(), [...$reports]));
		$this->assertCounters(1, 0);
		$this->assertTrue(Once::run('inner', static fn () => null));
	}

	public function testTheCallersOwnCallbacksRunOnceAndStillThrow(): void
	{
		$this->useDatabase('sqlite');
		$this->collectReports();
		$caller = fn () => DB::transaction(function (): void {
			DB::afterRollBack($this->step('the caller', throws: true));
			Once::run('inner', $this->giveUp(...));
		});
		$this->assertThrows($caller, RuntimeException::class, 'the caller');
		$this->assertSame(['refunded', 'no mail', 'no log', 'cleaned up', 'the caller'], $this->ran);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAFailedCommitRepeatsNoCallbackLater(bool $isFenced): void
	{
		$this->useDatabase('pgsql');
		DB::statement('CREATE TABLE seats (n INT UNIQUE DEFERRABLE INITIALLY DEFERRED)');
		$book = function (): void {
			DB::afterRollBack($this->step('refunded'));
			DB::afterRollBack($this->step('no mail', throws: true));
			DB::insert('INSERT INTO seats VALUES (1), (1)');
		};
		$reports = $this->collectReports();
		$once = static fn () => Once::run('a', $book);
		$call = $isFenced ? static fn () => self::fenced($once) : $once;
		$this->assertThrows($call, PDOException::class, 'duplicate');
		$this->rollBackOtherWork();
		$this->assertSame(['refunded', 'no mail'], $this->ran);
		$this->assertCount(1, $reports);
	}

	#[TestWith(['SELECT pg_terminate_backend(pg_backend_pid())'])]
	#[TestWith(["DO 'BEGIN RAISE EXCEPTION ''deadlock detected''; END'"])]
	public function testACallbackDoesNotHideTheEndOfTheCallersTransaction(string $failure): void
	{
		$this->useDatabase('pgsql');
		$reports = $this->collectReports();
		$caller = fn () => DB::transaction(fn () => Once::run('inner', function () use ($failure): void {
			DB::afterRollBack($this->step('no mail', throws: true));
			DB::statement($failure);
		}));
		$this->assertThrows($caller, PDOException::class);
		$this->assertSame(['no mail'], $this->ran);
		$this->assertCount(1, $reports);
	}

	private function giveUp(): never
	{
		DB::table('counters')->where('id', 2)->increment('n');
		DB::afterRollBack($this->step('refunded'));
		DB::afterRollBack($this->step('no mail', throws: true));
		DB::afterRollBack($this->step('no log', throws: true));
		DB::afterRollBack($this->step('cleaned up'));
		DB::afterCommit($this->step('shipped'));
		throw new DomainException('sold out');
	}

	/** Laravel would now run the callbacks of any transaction that it has failed to forget. */
	private function rollBackOtherWork(): void
	{
		DB::beginTransaction();
		DB::rollBack();
		DB::transaction(static fn () => null);
	}

	private function step(string $name, bool $throws = false): Closure
	{
		return function () use ($name, $throws): void {
			$this->ran[] = $name;
			// Laravel itself repeats a callback of the caller that has thrown, when the test disconnects.
			throw_if($throws && array_count_values($this->ran)[$name] === 1, new RuntimeException($name));
		};
	}
}
