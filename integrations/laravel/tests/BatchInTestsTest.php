<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Foundation\Testing\DatabaseTransactionsManager;
use Illuminate\Support\Facades\Bus;
use Illuminate\Support\Facades\DB;
use LogicException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;

/** A test's sync queue runs a batch inside Laravel's own transaction, which run() must not take for the application's. */
final class BatchInTestsTest extends RunTestCase
{
	#[TestWith(['sqlite', false])]
	#[TestWith(['sqlite', true])]
	#[TestWith(['pgsql', true])]
	#[TestWith(['mysql', false])]
	public function testItsJobsAndCallbacksCanCallRun(string $kind, bool $hasTransaction): void
	{
		$this->prepare($kind, $hasTransaction);
		$inner = static fn () => self::batch(self::addUnderLock(...))->dispatch();
		$then = static fn () => BatchInTestsTest::addUnderLock();
		self::batch(self::addUnderLock(...), $inner)->then($then)->dispatch();
		$this->assertSame(3, (int) DB::table('counters')->where('id', 1)->value('n'));
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testTheApplicationsOwnTransactionIsStillRefused(bool $hasTransaction): void
	{
		$this->prepare('sqlite', $hasTransaction);
		$inside = static fn () => self::batch(static fn () => DB::transaction(self::addUnderLock(...)))->dispatch();
		$around = static fn () => DB::transaction(static fn () => self::batch(self::addUnderLock(...))->dispatch());
		$after = static fn () =>
			[self::batch(static fn () => null)->dispatch(), DB::transaction(self::addUnderLock(...))];
		foreach ([$inside, $around, $after] as $call) {
			$this->assertThrows($call, LogicException::class, 'cannot start inside a transaction');
		}
	}

	public static function addUnderLock(): void
	{
		Fenced::writes('counter:1')->run(static fn () => self::add());
	}

	private static function batch(Closure ...$steps): object
	{
		return Bus::batch(array_map(static fn (Closure $step) => new ScriptedJob($step, []), $steps));
	}

	private function prepare(string $kind, bool $hasTransaction): void
	{
		$this->useDatabase($kind);
		config(['queue.default' => 'sync']);
		DB::statement('CREATE TABLE job_batches (id text, name text, total_jobs int, pending_jobs int, failed_jobs int,
			failed_job_ids text, options text, cancelled_at int, created_at int, finished_at int)');
		if ($hasTransaction) {
			DB::setTransactionManager(app()->instance('db.transactions', new DatabaseTransactionsManager(['main'])));
			DB::beginTransaction();
		}
	}
}
