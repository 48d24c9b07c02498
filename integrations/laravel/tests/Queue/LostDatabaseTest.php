<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Queue;

use App\Jobs\ScriptedJob;
use Illuminate\Database\Connection;
use Illuminate\Database\Events\StatementPrepared;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\Events\JobAttempted;
use Illuminate\Queue\Events\JobProcessed;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Middleware\ThrottlesExceptions;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Events\FencedJobSkipped;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Once;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RuntimeException;

/** The queue's connection ends where no exception tells the worker. It must exit, or run the next job. */
final class LostDatabaseTest extends DatabaseTestCase
{
	private int $cuts = 0;

	#[TestWith([false], 'usually')]
	#[TestWith([true], 'after a purge')]
	public function testAsTheWakeUpQueryIsDeallocated(bool $purges): void
	{
		$this->useDatabase('pgsql');
		$statement = null;
		Event::listen(static function (StatementPrepared $event) use (&$statement): void {
			if (str_contains($event->statement->queryString, 'like')) {
				$statement = $event->statement;
			}
		});
		DB::listen(function ($query) use (&$statement): void {
			if (str_contains($query->sql, 'like')) {
				$this->cut($query->connection);
				$statement = null;
			}
		});
		$tenancy = static function (object $job, $next): void {
			DB::purge();
			$next($job);
			DB::purge();
		};
		dispatch(new ScriptedJob(fn () => null, [...$purges ? [$tenancy] : [], Fenced::writes('a')]));
		$this->runNextJob();
		$this->assertTheNextJobRuns();
	}

	public function testAsTheWakeUpQueryFails(): void
	{
		$this->useDatabase('sqlite');
		DB::beforeExecuting(static function (string $sql): void {
			if (str_contains($sql, 'like')) {
				throw new PDOException('server has gone away');
			}
		});
		dispatch(new ScriptedJob(fn () => null, [Fenced::writes('a')]));
		$this->runNextJob();
		$worker = app('queue.worker');
		$this->assertTrue($worker->lostConnection ?? $worker->shouldQuit);
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testInAListenerForASkippedJob(string $kind): void
	{
		$this->useDatabase($kind);
		Event::listen(FencedJobSkipped::class, fn () => DB::transaction($this->cut(...)));
		$holder = Cache::client()->lock('a', 600, label: 'Export');
		$holder->acquire();
		dispatch(new ScriptedJob($this->fail(...), [(new Fenced('a'))->dontRelease()]));
		$this->runNextJob();
		$this->assertTheNextJobRuns();
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testInTheTransactionOfAJobWithoutALock(string $kind): void
	{
		$this->useDatabase($kind);
		$job = new ScriptedJob(fn () => DB::transaction($this->cut(...)), []);
		$job->tries = 2;
		dispatch($job);
		$this->runNextJob();
		// The job could not be released, and would come back after retry_after.
		$this->database->pdo->exec('DELETE FROM jobs');
		$this->assertTheNextJobRuns();
	}

	#[TestWith(['pgsql', 'after delete()'])]
	#[TestWith(['mysql', 'after delete()'])]
	#[TestWith(['pgsql', 'after release()'])]
	#[TestWith(['pgsql', 'in a deferred callback'])]
	#[TestWith(['pgsql', 'in a listener'])]
	public function testWhereASuccessfulJobWithoutALockSwallowsTheLoss(string $kind, string $where): void
	{
		$this->useDatabase($kind);
		$lose = fn () => $this->cuts === 0 ? rescue(fn () => DB::transaction($this->cut(...)), report: false) : null;
		dispatch(new ScriptedJob(static fn (ScriptedJob $job) => match ($where) {
			'after delete()' => [$job->delete(), $lose()],
			'after release()' => [$job->release(600), $lose()],
			'in a deferred callback' => \Illuminate\Support\defer($lose),
			'in a listener' => Event::listen(JobProcessed::class, $lose),
		}, []));
		$this->runNextJob();
		$this->database->pdo->exec('DELETE FROM jobs');
		$this->assertTheNextJobRuns();
	}

	/** The job's own exception hides the loss from the worker, and the next job begins with a transaction. */
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['pgsql', true], 'a middleware turns the exception into a release')]
	public function testOnAnotherConnectionThanTheQueues(string $kind, bool $throttles = false): void
	{
		$this->useDatabase($kind);
		$other = DB::connection('unlisted');
		dispatch(new ScriptedJob(function () use ($other): void {
			rescue(fn () => $other->transaction($this->cut(...)), report: false);
			throw new RuntimeException('The booking has failed');
		}, $throttles ? [(new ThrottlesExceptions())->backoff(5)] : []));
		$book = static fn () => $other->table('notes')->insert(['body' => 'next']);
		dispatch(new ScriptedJob(static fn () => $other->transaction($book), []));
		$this->runNextJob();
		$this->runNextJob();
		$this->assertSame(['next'], $this->column('SELECT body FROM notes'));
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testAFailedJobsTimeoutIsStoppedBeforeTheReconnect(string $kind): void
	{
		$this->useDatabase($kind);
		$other = DB::connection('unlisted');
		$secondsLeft = [];
		$other->beforeExecuting(static function (string $sql) use (&$secondsLeft): void {
			if ($sql === 'select 1') {
				$secondsLeft[] = pcntl_alarm(0);
			}
		});
		// Use PDO's own transaction, because after Laravel 13's rollback there is no lost connection left to replace.
		$pdo = $other->getPdo();
		dispatch(new ScriptedJob(fn () => [$pdo->beginTransaction(), $this->cut($other), $pdo->commit()], []));
		pcntl_alarm(600);
		try {
			$this->runNextJob();
		} finally {
			pcntl_alarm(0);
		}
		$this->assertSame([0], $secondsLeft);
	}

	public function testASuccessfulJobWithoutALockIsFollowedByNoQuery(): void
	{
		$this->useDatabase('mysql');
		dispatch(new ScriptedJob(static function (ScriptedJob $job): void {
			$job->delete();
			DB::getPdo()->beginTransaction();
			DB::table('notes')->insert(['id' => 7, 'body' => 'a']);
		}, []));
		$this->runNextJob();
		$this->assertSame('7', DB::getPdo()->lastInsertId());
	}

	public function testAMockedQueueGetsNoCall(): void
	{
		$queue = $this->createMock(DatabaseQueue::class);
		$queue->expects($this->never())->method('getDatabase');
		$job = new DatabaseJob($this->app, $queue, (object) [], 'database', 'default');
		$job->markAsFailed();
		event(new JobAttempted('database', $job));
	}

	public function testAsOnceFlagsAnId(): void
	{
		$this->useDatabase('pgsql');
		$afterCommit = function (): void {
			$this->cut(DB::connection());
			throw new RuntimeException('the mail server is down');
		};
		dispatch(new ScriptedJob(fn () => Once::run('id', fn () => DB::afterCommit($afterCommit)), []));
		$this->runNextJob();
		$this->assertTheNextJobRuns();
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	#[TestWith(['sqlite'])]
	public function testATransactionThatLaravelHasNotCountedSurvives(string $kind): void
	{
		$this->useDatabase($kind);
		$second = DB::connection('second');
		$second->getPdo()->beginTransaction();
		dispatch(new ScriptedJob(fn () => null, [Fenced::writes('a')]));
		$this->runNextJob();
		$second->table('notes')->insert(['body' => 'kept']);
		$second->getPdo()->commit();
		$this->assertSame(['kept'], $this->column('SELECT body FROM notes'));
	}

	public function testADriverThatOnlyImitatesPdoDoesNotFailAContendedJob(): void
	{
		$this->useDatabase('sqlite');
		DB::connection('second')->setPdo(new class extends PDO {
			public function __construct()
			{
			}
		});
		$reports = $this->collectReports();
		$holder = Cache::client()->lock('a', 600, label: 'Export');
		$holder->acquire();
		dispatch(new ScriptedJob($this->fail(...), [(new Fenced('a'))->waitFor(0)]));
		$this->runNextJob();
		$this->assertCount(0, $reports);
		$this->assertSame([null], $this->column('SELECT reserved_at FROM jobs'));
	}

	public function testClosingAConnectionThatNeverHadATransactionReportsNothing(): void
	{
		$this->useDatabase('sqlite');
		DB::connection('second')->select('SELECT 1');
		$reports = $this->collectReports();
		DatabaseConnections::disconnect();
		$this->assertCount(0, $reports);
	}

	private function cut(Connection $db): void
	{
		$this->cuts++;
		if ($db->getDriverName() === 'pgsql') {
			$this->assertSame([true], $this->column(
				'SELECT pg_terminate_backend(' . $db->scalar('SELECT pg_backend_pid()') . ', 20000)',
			));
		} else {
			$this->database->pdo->exec('KILL ' . $db->scalar('SELECT CONNECTION_ID()'));
		}
	}

	private function assertTheNextJobRuns(): void
	{
		$this->assertSame(1, $this->cuts);
		// Through another connection, because a query would make the worker's reconnect.
		config(['queue.connections.second' => ['connection' => 'second'] + config('queue.connections.database')]);
		dispatch(new ScriptedJob(fn () => DB::table('notes')->insert(['body' => 'next']), []))->onConnection('second');
		$this->runNextJob();
		$this->assertSame(['next'], $this->column('SELECT body FROM notes'));
		$this->assertSame([], $this->column('SELECT id FROM jobs'));
	}
}
