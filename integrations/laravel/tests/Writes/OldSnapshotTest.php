<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Models\Counter;
use Closure;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Schema;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\FenceTable;

/**
 * On MySQL, a lock that begins inside a caller's transaction reads what the previous holder has committed. Without
 * such a holder, its statements, its snapshot and its row locks are as they would be without us.
 */
final class OldSnapshotTest extends RunTestCase
{
	/** Each returns the first counter. */
	private const QUERIES = [
		'select n from counters where id = 1;',
		"/* report */ select n from counters where id = 1 and 'a\\'(' <> ') union' -- )",
		'select (select n from counters where id = 1)',
		'select max(n) from (select sum(n) as n from counters group by id) as t',
		'select exists(select * from counters where n = 10) * 10',
		'select n from counters where id = 1 union all select 0 order by 1 desc limit 1',
		'select 0 as n union select n from counters where id = 1 order by n desc limit 1',
		'(select n from counters where id = 1) union (select n from counters where id = 2) order by n desc',
		'with c as (select n from counters where id = 1) select n from c',
		'with recursive c as (select n, 0 as i from counters where id = 1 union all '
			. 'select n, i + 1 from c where i < 2) select max(n) from c',
		'select n from first_counter',
		'select n from counters where id = (select min(id) from counters) lock in share mode',
		'select n + 0 * extract(year from now()) from counters where id = 1 for update skip locked',
	];

	#[TestWith([true], 'fenced')]
	#[TestWith([false], 'with fenceWrites(false)')]
	public function testEachFormOfQueryReadsCurrentRows(bool $isFenced): void
	{
		$this->useMySql();
		DB::statement('CREATE VIEW first_counter AS SELECT n FROM counters WHERE id = 1');
		$job = fn (Closure $work) => $this->runSynchronously($work, [Fenced::writes('a')->fenceWrites($isFenced)]);
		DB::beginTransaction();
		$this->assertSame(0, DB::scalar(self::QUERIES[0]));
		$this->addTenAsHolderOf('a');
		foreach (self::QUERIES as $sql) {
			$this->assertEquals(10, $job(static fn () => DB::scalar($sql)), $sql);
		}
		$named = static fn () => DB::scalar('select n from counters where id <> :except', ['except' => 2]);
		$this->assertSame(10, $job($named));
		$this->assertTrue($job(static fn () => Schema::hasColumn('counters', 'n')));
		$this->assertSame(0, DB::scalar(self::QUERIES[0]));
		$job(static fn () => self::add());
		DB::commit();
		$this->assertCounters(11, 0);
	}

	#[TestWith(['a job'])]
	#[TestWith(['a write first'])]
	#[TestWith(['a procedure first'])]
	#[TestWith(['fencedTransaction()'])]
	#[TestWith(['a carried model'])]
	#[TestWith(['after a job that only writes'])]
	#[TestWith(['after a job that is rolled back'])]
	public function testASnapshotThatTheCallerHasTakenThroughPdo(string $kind): void
	{
		$this->useMySql();
		DB::unprepared('DROP PROCEDURE IF EXISTS idle; CREATE PROCEDURE idle() DO 0');
		$this->addTenAsHolderOf('a');
		$counter = Counter::find(1);
		$write = static fn () => DB::table('counters')->where('id', 2)->update(['n' => 1]);
		$add = static fn () => self::add();
		DB::beginTransaction();
		DB::getPdo()->query('SELECT * FROM notes')->fetchAll();
		$this->addTenAsHolderOf('a');
		match ($kind) {
			'a job' => $this->job($add),
			'a write first' => $this->job(static fn () => [$write(), $add()]),
			'a procedure first' => $this->job(static fn () => [DB::statement('CALL idle()'), $add()]),
			'fencedTransaction()' => $this->job(static fn (object $job) => $job->fencedTransaction($add)),
			'a carried model' => $this->job(static fn (object $job) => self::add($job->data), $counter),
			'after a job that only writes' => [$this->job($write), $this->job($add)],
			'after a job that is rolled back' =>
				[DB::beginTransaction(), $this->job($add), DB::rollBack(), $this->job($add)],
		};
		DB::commit();
		$this->assertSame([21], $this->column('SELECT n FROM counters WHERE id = 1'));
	}

	#[TestWith([false, false])]
	#[TestWith([true, false])]
	#[TestWith([true, true])]
	public function testWithoutARivalNoRowOrGapIsLockedThatIsOnlyRead(bool $wasHeld, bool $carriesModel): void
	{
		$this->useMySql(isolatesSnapshots: true);
		if ($wasHeld) {
			$this->addTenAsHolderOf('a');
		}
		$this->database->pdo->exec('SET innodb_lock_wait_timeout = 1');
		DB::transaction(function () use ($carriesModel): void {
			$counter = Counter::with('notes')->find(1);
			// Code without the lock is no rival.
			$this->addTenElsewhere();
			$this->job(static fn () => DB::table('counters')->where('id', 2)->increment('n'));
			$read = static fn () => [DB::scalar(self::QUERIES[0]), DB::table('notes')->count()];
			$this->assertSame([$counter->n, 0], $this->job($read, $carriesModel ? $counter : null));
			$this->addTenElsewhere();
			$this->database->pdo->exec("INSERT INTO notes (body, counter_id) VALUES ('beside the job', 1)");
		});
		$this->assertCounters($wasHeld ? 30 : 20, 1);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testTheJobTakesTheSnapshotAfterItHasLockedItsRow(bool $carriesModel): void
	{
		$this->useMySql();
		$this->addTenAsHolderOf('a');
		$work = function (): mixed {
			Counter::lockForUpdate()->find(2);
			$this->addTenElsewhere();
			return DB::scalar(self::QUERIES[0]);
		};
		$inTransaction = static fn (object $job, Closure $next) => DB::transaction(static fn () => $next($job));
		$middleware = [$inTransaction, Fenced::writes('a')];
		$this->assertSame(20, $this->runSynchronously($work, $middleware, $carriesModel ? Counter::find(2) : null));
	}

	#[TestWith(['Laravel'])]
	#[TestWith(['PDO'])]
	#[TestWith(['a schema change'])]
	#[TestWith(['Laravel, after a rollback of the first read'])]
	public function testAJobsTokenIsCommittedWithItsWrite(string $committer): void
	{
		$this->useMySql();
		$this->addTenAsHolderOf('a');
		$pdo = DB::getPdo();
		($committer === 'PDO' ? $pdo : DB::connection())->beginTransaction();
		$token = $this->job(static function (object $job) use ($committer): int {
			DB::table('counters')->where('id', 2)->increment('n');
			if (str_contains($committer, 'rollback')) {
				DB::beginTransaction();
				DB::scalar(self::QUERIES[0]);
				DB::rollBack();
			}
			return $job->fence();
		});
		match ($committer) {
			'PDO' => $pdo->commit(),
			'a schema change' => DB::statement('TRUNCATE notes'),
			default => DB::commit(),
		};
		$this->assertCounters(10, 1);
		$this->assertSame([$token], $this->column("SELECT fence FROM redislock_fences WHERE resource = 'a'"));
	}

	public function testATransactionThatLaravelDoesNotCount(): void
	{
		$this->useMySql();
		DB::getPdo()->beginTransaction();
		DB::scalar(self::QUERIES[0]);
		$this->addTenAsHolderOf('counter:1');
		self::fenced(function (): void {
			DB::table('counters')->find(2);
			$this->database->pdo->exec('SET innodb_lock_wait_timeout = 1');
			$shares = fn () => $this->column('SELECT n FROM counters WHERE id = 2 LOCK IN SHARE MODE');
			$this->assertThrows($shares, \PDOException::class, 'Lock wait timeout');
			self::add();
		});
		DB::getPdo()->commit();
		$this->assertCounters(11, 0);
	}

	public function testAReadOnlyTransaction(): void
	{
		$this->useMySql();
		DB::unprepared('START TRANSACTION READ ONLY');
		DB::scalar(self::QUERIES[0]);
		$this->addTenElsewhere();
		foreach (array_slice(self::QUERIES, 0, 10) as $sql) {
			$this->assertEquals(10, (new Fenced('a'))->fenceWrites(false)->run(static fn () => DB::scalar($sql)), $sql);
		}
		DB::unprepared('COMMIT');
	}

	public function testTheJobsOwnTransactionLocksNoRowThatItOnlyReads(): void
	{
		$this->useMySql();
		$this->database->pdo->exec('SET innodb_lock_wait_timeout = 1');
		self::fenced(fn () => DB::transaction(fn () => [DB::scalar(self::QUERIES[0]), $this->addTenElsewhere()]));
		$this->assertCounters(10, 0);
	}

	private function job(Closure $work, ?Counter $carried = null): mixed
	{
		return $this->runSynchronously($work, [Fenced::writes('a')], $carried);
	}

	private function addTenAsHolderOf(string $name): void
	{
		$table = new FenceTable($this->database->pdo, 'redislock_fences', '');
		$claims = [new Claim($name, (int) (microtime(true) * 1e6))];
		$table->claim($claims, thenBegin: false);
		$table->autocommit($claims, $this->addTenElsewhere(...));
	}

	/** @param bool $isolatesSnapshots MariaDB then refuses to lock a row that has changed since the snapshot */
	private function useMySql(bool $isolatesSnapshots = false): void
	{
		$this->useDatabase('mysql');
		if (DB::select("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'") !== []) {
			DB::unprepared('SET innodb_snapshot_isolation = ' . (int) $isolatesSnapshots);
		}
	}
}
