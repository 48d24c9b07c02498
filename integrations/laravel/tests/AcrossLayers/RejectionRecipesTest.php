<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\AcrossLayers;

use DomainException;
use Illuminate\Contracts\Debug\ExceptionHandler;
use Illuminate\Foundation\Configuration\Exceptions;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Recipes\BillingJob;
use RedisLock\Laravel\Tests\Recipes\LogsItself;
use RedisLock\Laravel\Tests\Recipes\LogsNothing;
use RedisLock\Laravel\Tests\Recipes\LogsWhenFailed;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\LostException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use Throwable;

use function RedisLock\Laravel\Tests\Recipes\logLostLocks;

use const RedisLock\Laravel\Tests\Recipes\SETTINGS;

require_once __DIR__ . '/../Recipes/fenced-writes.php';

/** The examples of docs/laravel/reference.md, in jobs that lose their lock. */
final class RejectionRecipesTest extends DatabaseTestCase
{
	/** @var list<class-string> what a listener for JobExceptionOccurred has seen */
	private array $seen = [];

	protected function setUp(): void
	{
		parent::setUp();
		$this->useDatabase('sqlite');
		DB::unprepared('CREATE TABLE job_log (message TEXT); CREATE TABLE audit_log (message TEXT)');
		Event::listen(function (JobExceptionOccurred $event): void {
			$this->seen[] = $event->exception::class;
		});
	}

	protected function tearDown(): void
	{
		BillingJob::$work = null;
		parent::tearDown();
	}

	public function testFailedLogsARejectedWriteAfterTheLastAttempt(): void
	{
		BillingJob::$work = $this->writeAfterTakeover(...);
		$this->assertSame([0, 1], $this->entriesAfterEachAttempt(new LogsWhenFailed(), StaleFenceException::class));
	}

	public function testFailedLogsALostLock(): void
	{
		BillingJob::$work = $this->queryUntilLossIsNoticed(...);
		$this->assertSame([0, 1], $this->entriesAfterEachAttempt(new LogsWhenFailed(1.0), LostException::class));
	}

	public function testFailedIgnoresOtherExceptions(): void
	{
		BillingJob::$work = static fn () => throw new DomainException();
		$this->assertSame([0, 0], $this->entriesAfterEachAttempt(new LogsWhenFailed(), DomainException::class));
	}

	public function testAJobLogsItsOwnRejectedWrite(): void
	{
		BillingJob::$work = $this->writeAfterTakeover(...);
		$this->assertSame([1, 2], $this->entriesAfterEachAttempt(new LogsItself(), StaleFenceException::class));
	}

	public function testAJobLogsItsOwnLostLock(): void
	{
		BillingJob::$work = $this->queryUntilLossIsNoticed(...);
		$this->assertSame([1, 2], $this->entriesAfterEachAttempt(new LogsItself(1.0), LostException::class));
	}

	#[TestWith(['throws', 2])]
	#[TestWith(['wraps', 2])]
	#[TestWith(['releases', 1])]
	#[TestWith(['fails', 1])]
	#[TestWith(['has finished its writes', 1])]
	#[TestWith(['keeps its lock', 0])]
	public function testTheExceptionHandlerLogsALoss(string $reaction, int $entries): void
	{
		logLostLocks(new Exceptions(app(ExceptionHandler::class)));
		$this->collectReports();
		BillingJob::$work = function (BillingJob $job) use ($reaction): void {
			if ($reaction === 'keeps its lock') {
				throw new DomainException();
			}
			try {
				if ($reaction !== 'has finished its writes') {
					$this->writeAfterTakeover();
				}
			} catch (Throwable $problem) {
				match ($reaction) {
					'throws' => throw $problem,
					'wraps' => throw new DomainException(previous: $problem),
					'releases' => $job->release(),
					'fails' => $job->fail($problem),
				};
			} finally {
				Cache::lock('bill')->forceRelease();
			}
		};
		dispatch(new LogsNothing());
		$this->runNextJob();
		$this->assertCount($entries, $this->column('SELECT message FROM job_log'));
	}

	#[TestWith(['release'])]
	#[TestWith(['fail'])]
	#[TestWith(['delete'])]
	public function testTheExceptionHandlerLogsALossThatTheJobCatchesAndReports(string $method): void
	{
		logLostLocks(new Exceptions(app(ExceptionHandler::class)));
		$this->collectReports();
		BillingJob::$work = function (BillingJob $job) use ($method): void {
			try {
				$this->queryUntilLossIsNoticed();
			} catch (LostException $loss) {
				report($loss);
				$job->$method();
			}
		};
		dispatch(new LogsNothing(1.0));
		$this->runNextJob();
		$this->assertCount(1, $this->column('SELECT message FROM job_log'));
	}

	public function testTheSettingsFenceASecondConnectionButNotTheLog(): void
	{
		config([
			'redislock' => SETTINGS + config('redislock'),
			'database.connections.billing' => config('database.connections.main'),
		]);
		$work = function (): void {
			DB::select('SELECT 1');
			DB::connection('billing')->select('SELECT 1');
			$this->takeOver();
			DB::table('audit_log')->insert(['message' => 'stale']);
			DB::connection('billing')->table('counters')->increment('n');
		};
		$job = fn () => $this->runSynchronously($work, [Fenced::writes('bill')]);
		$this->assertThrows($job, StaleFenceException::class);
		$this->assertSame(['stale'], $this->column('SELECT message FROM audit_log'));
		$this->assertSame([0], $this->column('SELECT SUM(n) FROM counters'));
	}

	/** @return list<int> the number of rows in job_log */
	private function entriesAfterEachAttempt(BillingJob $job, string $exception): array
	{
		$this->collectReports();
		dispatch($job);
		$entries = [];
		for ($attempt = 1; $attempt <= $job->tries; $attempt++) {
			$this->database->pdo->exec('DELETE FROM redislock_fences');
			$this->runNextJob();
			$entries[] = count($this->column('SELECT message FROM job_log'));
		}
		$this->assertSame([$exception, $exception], $this->seen);
		$this->assertSame([0], $this->column('SELECT SUM(n) FROM counters'));
		return $entries;
	}

	private function takeOver(): void
	{
		(new FenceGuard($this->database->pdo))->claim('bill', FenceGuard::MAX_FENCE);
	}

	private function writeAfterTakeover(): void
	{
		DB::select('SELECT 1');
		$this->takeOver();
		DB::table('counters')->increment('n');
	}

	private function queryUntilLossIsNoticed(): void
	{
		Cache::lock('bill')->forceRelease();
		$this->until(static fn () => DB::select('SELECT 1') === []);
	}
}
