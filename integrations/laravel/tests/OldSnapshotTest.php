<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests;

use Closure;
use Illuminate\Support\Facades\DB;
use Illuminate\Support\Facades\Schema;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\RunTestCase;

/** On MySQL, a lock that begins inside a caller's transaction reads what the previous holder has committed. */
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
		$this->addTenElsewhere();
		foreach (self::QUERIES as $sql) {
			$this->assertEquals(10, $job(static fn () => DB::scalar($sql)), $sql);
		}
		$this->assertTrue($job(static fn () => Schema::hasColumn('counters', 'n')));
		$this->assertSame(0, DB::scalar(self::QUERIES[0]));
		$job(static fn () => self::add());
		DB::commit();
		$this->assertCounters(11, 0);
	}

	public function testATransactionThatLaravelDoesNotCount(): void
	{
		$this->useMySql();
		DB::getPdo()->beginTransaction();
		DB::scalar(self::QUERIES[0]);
		$this->addTenElsewhere();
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

	private function useMySql(): void
	{
		$this->useDatabase('mysql');
		// With this setting, MariaDB refuses to lock a row that has changed since the snapshot.
		DB::unprepared('SET @a = 0 /*M!110602 , innodb_snapshot_isolation = OFF */');
	}
}
