<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Once;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Database\DeadlockException;
use Illuminate\Database\Events\TransactionCommitted;
use Illuminate\Database\Events\TransactionCommitting;
use Illuminate\Queue\WorkerOptions;
use Illuminate\Support\Facades\Artisan;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Event;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Unfenced;
use RuntimeException;
use Throwable;

/** Fenced::once() with Laravel's transactions, queue and settings. */
final class OnceTest extends DatabaseTestCase
{
	private static function write(): void
	{
		DB::table('counters')->where('id', 1)->increment('n');
	}

	private function onceInJob(string $id, ?Closure $work = null, ?array $middleware = null): ?bool
	{
		$once = static fn () => Fenced::once($id, $work ?? self::write(...));
		return $this->runSynchronously($once, $middleware ?? [Fenced::writes('a')]);
	}

	private function thrownBy(Closure $work): Throwable
	{
		try {
			$work();
		} catch (Throwable $problem) {
			return $problem;
		}
		$this->fail('nothing was thrown');
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testItIsATransactionOfLaravel(string $kind): void
	{
		$this->useDatabase($kind);
		$seen = [];
		Event::listen(function (TransactionCommitted $event) use (&$seen): void {
			$seen[] = "committed to {$event->connection->transactionLevel()}";
		});
		$work = function () use (&$seen): void {
			$seen[] = 'level ' . DB::transactionLevel();
			DB::afterCommit(function () use (&$seen): void {
				$seen[] = "after {$this->database->committed()}";
				self::write();
			});
			DB::transaction(self::write(...));
			$this->thrownBy(fn () => DB::transaction(fn () => throw new RuntimeException((string) self::write())));
			self::write();
		};
		$this->assertTrue($this->onceInJob('1', $work));
		$this->assertSame(['level 1', 'committed to 1', 'after 2', 'committed to 0'], $seen);
		$this->assertNull($this->onceInJob('1', $work, [Fenced::writes('another lock')]));
		$this->assertSame(3, $this->database->committed());

		$failures = [
			fn () => throw new RuntimeException(),
			fn () => DB::beginTransaction(),
			fn () => DB::commit(),
			fn () => [DB::rollBack(), self::write()],
			fn () => [DB::reconnect(), self::write()],
		];
		foreach ($failures as $number => $failure) {
			$this->thrownBy(fn () => $this->onceInJob('2', fn () => [self::write(), $failure()]));
			$this->assertSame([0, 3], [DB::transactionLevel(), $this->database->committed()], "failure $number");
		}
		DB::beginTransaction();
		$this->assertSame([true, null], [$this->onceInJob('2'), $this->onceInJob('2')]);
		DB::rollBack();
		$this->assertSame([true, 4], [$this->onceInJob('2'), $this->database->committed()]);
	}

	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testSeveralLocks(string $kind): void
	{
		$this->useDatabase($kind);
		$both = [Fenced::writes('a'), Fenced::writes('b')];
		foreach (['a', 'b'] as $name) {
			$overtaken = function () use ($name): void {
				self::write();
				$this->database->pdo->exec("UPDATE redislock_fences SET fence = fence + 1 WHERE resource = '$name'");
			};
			$problem = $this->thrownBy(fn () => $this->onceInJob('1', $overtaken, $both));
			$this->assertInstanceOf(StaleFenceException::class, $problem);
		}
		$this->assertSame([true, null], [$this->onceInJob('1', null, $both), $this->onceInJob('1', null, $both)]);
		$this->assertTrue($this->onceInJob('2', null, [(new Fenced('few'))->atMost(2), Fenced::writes('a')]));

		// A synchronous job with a lock of its own, and one under its caller's.
		$inner = fn () => [$this->onceInJob('4', null, [Fenced::writes('b')]), $this->onceInJob('3', null, [])];
		$this->thrownBy(fn () => $this->onceInJob('3', fn () => [$inner(), throw new RuntimeException()]));
		$this->assertSame(2, $this->database->committed());
		$this->assertTrue($this->onceInJob('3', fn () => $this->assertSame([true, null], $inner())));
		$this->assertSame([null, 3], [$this->onceInJob('4'), $this->database->committed()]);
	}

	/** The application, or an exception in a cycle, may keep the old PDO object. Its retry would wait for the id. */
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testAReplacedSessionKeepsNoRowLocked(string $kind): void
	{
		$this->useDatabase($kind);
		foreach ([fn () => null, self::write(...)] as $then) {
			$old = DB::getPdo();
			$this->thrownBy(fn () => $this->onceInJob('1', fn () => [self::write(), DB::reconnect(), $then()]));
			$this->assertFalse($old->inTransaction());
		}
		$this->assertSame([true, 1], [$this->onceInJob('1'), $this->database->committed()]);
	}

	/** Laravel takes such an error for the end of the whole transaction, but a lock wait timeout does not end it. */
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	#[TestWith(['sqlite'], 'sqlite')]
	public function testAConflictInsideACallersTransactionLeavesNoId(string $kind): void
	{
		$this->useDatabase($kind);
		$timeout = new PDOException('Lock wait timeout exceeded; try restarting transaction');
		$conflict = fn () => [self::write(), throw $timeout];
		$problem = DB::transaction(fn () => $this->thrownBy(fn () => $this->onceInJob('1', $conflict)));
		$this->assertInstanceOf(DeadlockException::class, $problem);
		$this->assertSame([0, true], [$this->database->committed(), $this->onceInJob('1')]);

		// MySQL's deadlock does end it, and the caller's next attempt must begin.
		$attempts = 0;
		$deadlock = function () use (&$attempts): void {
			self::write();
			if (++$attempts === 1) {
				DB::unprepared('ROLLBACK');
				throw new PDOException('Deadlock found when trying to get lock');
			}
		};
		$job = fn () => DB::transaction(fn () => Fenced::once('2', $deadlock), attempts: 2);
		$this->assertTrue($this->runSynchronously($job, [Fenced::writes('a')]));
		$this->assertSame([2, 2, 0], [$attempts, $this->database->committed(), DB::transactionLevel()]);
	}

	public function testItThrowsWhereItCannotProtect(): void
	{
		$this->useDatabase('sqlite');
		$once = static fn () => Fenced::once('1', self::write(...));
		$uses = [
			$once,
			fn () => $this->runSynchronously($once, []),
			fn () => $this->runSynchronously($once, [(new Fenced('a'))->fenceWrites(false)]),
			fn () => $this->runSynchronously($once, [(new Fenced('a'))->atMost(2)]),
			fn () => $this->runSynchronously($once, [Fenced::writes('a')->fenceWrites('second')]),
			fn () => $this->runSynchronously(fn () => Unfenced::run($once), [Fenced::writes('a')]),
		];
		foreach ($uses as $use) {
			$this->assertInstanceOf(CannotFenceException::class, $problem = $this->thrownBy($use));
			$this->assertStringContainsString('"main". Add the Fenced middleware', $problem->getMessage());
			$this->assertStringContainsString('fenceWrites() along with the default one', $problem->getMessage());
		}
		$this->assertSame(0, $this->database->committed());
		$inside = fn () => $this->assertSame(1, DB::connection('second')->transactionLevel());
		$second = fn () => Fenced::once('1', $inside, 'second');
		$this->assertTrue($this->runSynchronously($second, [Fenced::writes('a')->fenceWrites('second')]));
	}

	/** The queue is in the same database, and the worker goes on. */
	#[TestWith(['pgsql', 'commit'], 'pgsql commit')]
	#[TestWith(['mysql', 'commit'], 'mysql commit')]
	#[TestWith(['pgsql', 'callback'], 'pgsql callback')]
	#[TestWith(['mysql', 'callback'], 'mysql callback')]
	#[TestWith(['pgsql', 'swallowed'], 'pgsql swallowed')]
	#[TestWith(['mysql', 'swallowed'], 'mysql swallowed')]
	public function testTheRetryAndTheNextJobAfterALostConnection(string $kind, string $where): void
	{
		$this->useDatabase($kind);
		$reports = $this->collectReports();
		[$session, $afterCommit] = [null, 0];
		$cut = function () use (&$session, $kind): void {
			if ($session !== null) {
				$kill = $kind === 'mysql' ? "KILL $session" : "SELECT pg_terminate_backend($session)";
				$this->database->pdo->query($kill);
				$this->until(fn () => [] === $this->column($kind === 'mysql'
					? "SELECT id FROM information_schema.processlist WHERE id = $session"
					: "SELECT pid FROM pg_stat_activity WHERE pid = $session"));
				$session = null;
			}
		};
		Event::listen(TransactionCommitting::class, $cut);
		$work = function (ScriptedJob $job) use (&$session, &$afterCommit, $kind, $where, $cut): void {
			self::write();
			DB::afterCommit(function () use (&$afterCommit): void {
				$afterCommit++;
			});
			if ($job->attempts() === 1) {
				$session = DB::scalar($kind === 'mysql' ? 'SELECT CONNECTION_ID()' : 'SELECT pg_backend_pid()');
			}
			if ($where !== 'commit') {
				$cut();
			}
			$handle = fn (Throwable $lost) => $where === 'swallowed' ? null : throw $lost;
			rescue(fn () => DB::transaction(self::write(...)), $handle, report: false);
			self::write();
		};
		dispatch(new ScriptedJob(fn ($job) => Fenced::once('1', fn () => $work($job)), [Fenced::writes('a')]));
		dispatch(new ScriptedJob(fn () => Fenced::once('2', self::write(...)), [Fenced::writes('a')]));
		$states = [];
		for ($round = 0; $round < 3; $round++) {
			$this->workNextJob('database', $this->id, new WorkerOptions(sleep: 0, maxTries: 2));
			$states[] = [$this->database->committed(), $afterCommit, DB::transactionLevel()];
		}
		$this->assertSame([[0, 0, 0], [1, 0, 0], [4, 1, 0]], $states);
		$this->assertCount(1, $reports);
		$this->assertSame([], $this->column('SELECT id FROM jobs'));
	}

	#[TestWith(['redislock', 'testing'])]
	#[TestWith(['array', 'testing'])]
	#[TestWith(['database', 'local'])]
	public function testTenants(string $store, string $environment): void
	{
		$this->useDatabase('sqlite');
		$this->app['env'] = $environment;
		$as = function (string $tenant) use ($store): ?bool {
			config(['cache.default' => $store, 'cache.prefix' => "$this->id:$tenant:"]);
			Cache::forgetDriver($store);
			return $this->onceInJob('1');
		};
		$this->assertSame([true, null], [$as('x'), $as('y')]);
		config(['redislock.fence_by_prefix' => true]);
		$this->assertSame([true, true, null], [$as('v'), $as('w'), $as('v')]);
	}

	public function testATablePrefixAndTheCleanUp(): void
	{
		$this->useDatabase('sqlite');
		$this->assertTrue($this->onceInJob('1'));
		Schema::create($this->database->pdo, 't_redislock_fences');
		DB::setTablePrefix('t_');
		$run = fn (string $id) => $this->onceInJob($id, static fn () => null);
		$this->assertSame([true, null], [$run('1'), $run('1')]);
		$this->database->pdo->exec('UPDATE t_redislock_fences SET fence = fence - 63 * 86400000000 WHERE fence > 0');
		$this->assertTrue($run('2'));
		Artisan::call('redislock:clean-up');
		$this->assertSame("main: 1 deleted\n", Artisan::output());
		$this->assertSame([true, null], [$run('1'), $run('2')]);
	}

	public function testWhatWritesStandsFor(): void
	{
		$waiting = (new Fenced('a'))->fenceWrites()->waitFor(2)->interruptAfter(INF);
		$this->assertEquals($waiting, Fenced::writes('a')->waitFor(2));
	}
}
