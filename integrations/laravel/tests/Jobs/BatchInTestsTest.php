<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Jobs;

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
		$refusals = 0;
		// Catch it in the job, because some versions of Laravel swallow the exceptions of a synchronous batch.
		$try = static function () use (&$refusals): void {
			try {
				self::addUnderLock();
			} catch (LogicException $problem) {
				$refusals += (int) str_contains($problem->getMessage(), 'cannot start inside a transaction');
			}
		};
		self::batch(static fn () => DB::transaction($try))->dispatch();
		DB::transaction(static fn () => self::batch($try)->dispatch());
		DB::transaction($try);
		$this->assertSame(3, $refusals);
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
