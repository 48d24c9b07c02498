<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use App\Jobs\ScriptedJob;
use Closure;
use Illuminate\Support\Facades\Cache;
use Illuminate\Support\Facades\DB;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Pdo\FenceGuard;

/**
 * A fenced job's reads still stream if PDO::ATTR_PREFETCH is 0. PostgreSQL only streams since PHP 8.5. On an older
 * PHP, these programs run with buffered results.
 *
 * Set that attribute when the connection is opened, because PHP 8.5.9 can crash if it is set later or for a single
 * statement. https://github.com/php/php-src/pull/23065 fixes that. If prepares are emulated or disabled, as they are
 * by default in Doctrine, streaming always needs a PHP with that fix, even without redislock.
 */
final class StreamingTest extends DatabaseTestCase
{
	private const READ = 'SELECT generate_series(1, 3) AS id';

	protected function setUp(): void
	{
		parent::setUp();
		if ($this->dataName() === 'mysql') {
			// @: PHP 8.5 has deprecated this name.
			$this->useDatabase('mysql', ['options' => [@PDO::MYSQL_ATTR_USE_BUFFERED_QUERY => false]]);
		} else {
			$this->useDatabase('pgsql', ['options' => [PDO::ATTR_PREFETCH => 0]]);
		}
	}

	#[TestWith(["INSERT INTO notes (body) VALUES ('a') RETURNING id"])]
	#[TestWith(['TRUNCATE notes'])]
	public function testDroppingAnOldStatementKeepsTheRowsOfANewOne(string $write): void
	{
		$this->assertSame([1, 2, 3], $this->runFenced(static function () use ($write): array {
			$statement = DB::getPdo()->query(self::READ);
			$statement->fetchAll();
			DB::statement($write);
			$statement = DB::getPdo()->query(self::READ);
			return $statement->fetchAll(PDO::FETCH_COLUMN);
		}));
	}

	public function testAJobMayQueryWhileItReadsTheRowsOfAWrite(): void
	{
		$job = static function (): array {
			$bodies = [];
			foreach (DB::cursor("INSERT INTO notes (body) VALUES ('a'), ('b') RETURNING body") as $row) {
				$bodies[] = $row->body;
				DB::table('counters')->increment('n');
			}
			return $bodies;
		};
		$this->assertSame(['a', 'b'], $this->runFenced($job));
	}

	#[TestWith([], 'pgsql')]
	#[TestWith([], 'mysql')]
	public function testARawStatementCanBeReadInAnyUsualWayAfterAWrite(): void
	{
		$row = static fn (int $id): string => "SELECT $id AS id, NULL AS note";
		$sql = implode(' UNION ALL ', array_map($row, range(1, 8)));
		foreach ([[], [PDO::FETCH_ASSOC], [PDO::FETCH_COLUMN]] as $ofRest) {
			$read = static fn (\PDOStatement $rows): string => var_export([
				...array_map($rows->fetch(...), [PDO::FETCH_ASSOC, PDO::FETCH_NUM, PDO::FETCH_OBJ, PDO::FETCH_BOTH]),
				$rows->fetchColumn(),
				$rows->fetchColumn(1),
				$rows->fetchAll(...$ofRest),
				$rows->fetchColumn(),
			], true);
			$job = static function () use ($sql, $read): string {
				$rows = DB::getReadPdo()->query($sql);
				DB::table('counters')->increment('n');
				return $read($rows);
			};
			$this->assertSame($read($this->database->pdo->query($sql)), $this->runFenced($job));
		}
		$this->assertSame(3, $this->database->committed());
	}

	#[TestWith([], 'pgsql')]
	#[TestWith([], 'mysql')]
	public function testAClosedCursorHasNoMoreRows(): void
	{
		$this->assertFalse($this->runFenced(static function (): mixed {
			$rows = DB::getPdo()->query('SELECT id FROM counters');
			DB::table('counters')->increment('n');
			$rows->closeCursor();
			return $rows->fetch();
		}));
	}

	public function testPreparingAStatementLeavesAResultAlone(): void
	{
		$this->assertSame([1, 2, 3], $this->runFenced(static function (): array {
			$statement = DB::getPdo()->query(self::READ);
			DB::getPdo()->prepare('DELETE FROM notes WHERE id = ?');
			return $statement->fetchAll(PDO::FETCH_COLUMN);
		}));
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAFunctionThatWritesKeepsItsRowsAndIsCheckedAtItsCommit(bool $isInCursor): void
	{
		// The second function stands in for a successor that claims during the call.
		$this->database->pdo->exec(<<<'SQL'
			CREATE OR REPLACE FUNCTION count_up() RETURNS SETOF INT LANGUAGE sql
				AS 'UPDATE counters SET n = n + 1; SELECT generate_series(1, 3)';
			CREATE OR REPLACE FUNCTION take_over() RETURNS VOID LANGUAGE sql
				AS 'UPDATE redislock_fences SET fence = fence + 1 WHERE fence > 0'
			SQL);
		$query = static function (string $sql) use ($isInCursor): array {
			$cursor = DB::cursor(self::READ);
			if ($isInCursor) {
				$cursor->current();
			}
			return [array_column(DB::select($sql), 'id'), array_column(iterator_to_array($cursor), 'id')];
		};
		$rows = $this->runFenced(static fn () => $query('SELECT count_up() AS id'));
		$this->assertSame([[1, 2, 3], [1, 2, 3]], $rows);
		$committed = $this->database->committed();
		try {
			$this->runFenced(static fn () => $query('SELECT count_up() AS id, take_over()'));
			$this->fail('The call was not rejected');
		} catch (PDOException $problem) {
			// The rollback has undone the takeover too, so only the check's own error is left.
			$this->assertStringContainsString('stale fence', $problem->getMessage());
			$this->assertSame($committed, $this->database->committed());
		}
	}

	public function testACursorIsNotReportedAsATransaction(): void
	{
		$this->assertFalse($this->runFenced(static function (): bool {
			$cursor = DB::cursor(self::READ);
			$cursor->current();
			return DB::getPdo()->inTransaction();
		}));
	}

	public function testASkippedJobLeavesItsCallersCursorAlone(): void
	{
		$holder = Cache::lock('a', 600);
		$this->assertTrue($holder->get());
		$ids = [];
		foreach (DB::cursor(self::READ) as $row) {
			dispatch_sync(new ScriptedJob($this->fail(...), [(new Fenced('a'))->dontRelease()]));
			$ids[] = $row->id;
		}
		$this->assertSame([1, 2, 3], $ids);
	}

	public function testAJobWithoutAQueryLeavesTheCursorOfItsCallersTransactionAlone(): void
	{
		$ids = [];
		DB::transaction(function () use (&$ids): void {
			foreach (DB::cursor(self::READ) as $row) {
				$ids[] = $this->runSynchronously(static fn () => $row->id, [new Fenced('a')]);
			}
		});
		$this->assertSame([1, 2, 3], $ids);
	}

	public function testFencedTransactionDoesNotSilentlyEndACursor(): void
	{
		$job = static function (object $job): array {
			$ids = [];
			foreach (DB::cursor(self::READ) as $row) {
				$ids[] = $job->fencedTransaction(static fn () => $row->id);
			}
			return $ids;
		};
		try {
			$this->assertSame([1, 2, 3], $this->runSynchronously($job, [new Fenced('a')]));
		} catch (PDOException $problem) {
			// DB::transaction() fails in the same way.
			$this->assertSame('There is already an active transaction', $problem->getMessage());
		}
	}

	public function testAConnectionSurvivesAnErrorInTheGuardsFirstQuery(): void
	{
		$guard = new FenceGuard(DB::getPdo(), 'missing');
		$this->assertThrows(static fn () => $guard->claim('a', 1), PDOException::class);
		// Overwrite the memory of the failed statement, so that PHP crashes if it still uses that.
		$filler = array_map(static fn (int $i) => str_repeat("\xff", 56 + $i % 32), range(1, 100_000));
		$this->assertCount(3, DB::select(self::READ));
		unset($filler);
	}

	private function runFenced(Closure $job): mixed
	{
		return $this->runSynchronously($job, [Fenced::writes('a')]);
	}
}
