<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Tests\Writes;

use Closure;
use Exception;
use Illuminate\Support\Facades\DB;
use PDO;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Laravel\Fenced;
use RedisLock\Laravel\Tests\Support\DatabaseTestCase;
use RedisLock\Laravel\Writes\FencedPdo;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\FenceTable;
use Throwable;

/** The fence's own statements change nothing for the job, or for the jobs of other locks. */
final class FenceUnnoticedTest extends DatabaseTestCase
{
	/** The rival takes no lock, and commits after a statement of the job that makes no snapshot. */
	#[TestWith(['pgsql'], 'pgsql')]
	#[TestWith(['mysql'], 'mysql')]
	public function testAFencedJobReadsWhatAnUnfencedOneReads(string $kind): void
	{
		$this->useDatabase($kind);
		$pg = $kind === 'pgsql';
		if (!$pg) {
			DB::unprepared('CREATE PROCEDURE nothing() DO 0');
		}
		$openings = $pg
			? ['LOCK TABLE notes IN SHARE MODE', "SET LOCAL lock_timeout = '9s'", 'SAVEPOINT a', 'SELECT 1']
			: ['CREATE TEMPORARY TABLE IF NOT EXISTS t (a INT)', 'DO 0', 'CALL nothing()', 'DELETE FROM notes'];
		$reads = [];
		foreach (['READ UNCOMMITTED', 'READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'] as $level) {
			DB::unprepared('SET SESSION ' . ($pg ? 'CHARACTERISTICS AS ' : '') . "TRANSACTION ISOLATION LEVEL $level");
			if (!$pg && $level === 'SERIALIZABLE') {
				// With this, newer MariaDB makes a snapshot at any row lock, also at ours. The manual says so.
				DB::unprepared('SET @a = 0 /*M!110602 , innodb_snapshot_isolation = OFF */');
			}
			foreach ($openings as $opening) {
				$work = function () use ($opening): int {
					DB::unprepared($opening);
					$this->database->pdo->exec('UPDATE counters SET n = 5 WHERE id = 1');
					return (int) DB::table('counters')->sum('n');
				};
				$forms = [
					'unfenced' => fn () => $this->job(fn () => DB::transaction($work), fences: false),
					'fenceWrites' => fn () => $this->job(fn () => DB::transaction($work)),
					'fencedTransaction' => fn () => $this->job(fn ($job) => $job->fencedTransaction($work), false),
					'in a caller' => fn () => DB::transaction(fn () => $this->job($work, lock: uniqid())),
				];
				foreach ($forms as $form => $run) {
					$this->database->pdo->exec('UPDATE counters SET n = 0');
					$reads[$form]["$level, $opening"] = $run();
				}
			}
		}
		$this->assertSame(array_fill_keys(array_keys($reads), $reads['unfenced']), $reads);
		$this->assertContains(5, $reads['unfenced']);
	}

	#[TestWith([false], 'mysql, no floor')]
	#[TestWith([true], 'mysql, prefixes')]
	public function testAJobInItsCallersTransactionDoesNotBlockOtherLocks(bool $byPrefix): void
	{
		$this->useDatabase('mysql');
		config(['redislock.fence_by_prefix' => $byPrefix]);
		DB::table('redislock_fences')->delete();
		$other = $this->database->connect();
		$other->exec('SET innodb_lock_wait_timeout = 1');
		DB::transaction(function () use ($other, $byPrefix): void {
			$id = DB::table('notes')->insertGetId(['body' => 'caller']);
			$this->assertEquals($id, $this->job(fn () => DB::scalar('SELECT LAST_INSERT_ID()'), lock: 'm'));
			foreach (['b', 'z'] as $name) {
				$claim = new Claim($name, 7, $byPrefix ? 'z' : null);
				(new FenceTable($other, 'redislock_fences', ''))->claim([$claim], false);
			}
		});
		$this->assertCount(3, $this->column('SELECT fence FROM redislock_fences'));
		$this->assertNotInstanceOf(FencedPdo::class, DB::getPdo());
	}

	#[TestWith([''], 'mysql, the floor')]
	#[TestWith(['a'], 'mysql, the row from before prefixes')]
	public function testWhatTheClaimCouldNotReadRefusesTheCallersCommit(string $row): void
	{
		$this->useDatabase('mysql');
		config(['redislock.fence_by_prefix' => $row !== '']);
		$this->database->pdo->exec("REPLACE INTO redislock_fences VALUES ('$row', " . FenceGuard::MAX_FENCE . ', 0)');
		$jobs = [
			fn () => $this->job($this->note(...)),
			fn () => $this->job(fn ($job) => $job->fencedTransaction($this->note(...)), fences: false),
			fn () => [$this->job($this->note(...)), DB::unprepared('COMMIT')],
		];
		foreach ($jobs as $job) {
			$this->assertRefused(fn () => DB::transaction($job));
			$this->assertSame([0, []], [DB::transactionLevel(), $this->column('SELECT body FROM notes')]);
		}
	}

	/** The login has no rights of its own. Its session works as "owner", and a transaction as "tenant". */
	public function testAJobCanTakeARoleWithoutRightsToTheFenceTable(): void
	{
		$this->useDatabase('pgsql');
		[$login, $owner, $tenant] = ["{$this->id}_login", "{$this->id}_owner", "{$this->id}_tenant"];
		$this->database->pdo->exec(<<<SQL
			CREATE ROLE $owner; CREATE ROLE $tenant; CREATE ROLE $login LOGIN NOINHERIT IN ROLE $owner, $tenant;
			GRANT ALL ON redislock_fences TO $owner; GRANT ALL ON notes, notes_id_seq TO $tenant;
			CREATE FUNCTION sign() RETURNS trigger LANGUAGE plpgsql
				AS 'BEGIN UPDATE notes SET body = id || current_user WHERE id = new.id; RETURN new; END';
			CREATE CONSTRAINT TRIGGER sign AFTER INSERT ON notes INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION sign()
			SQL);
		config(['database.connections.main.username' => $login]);
		DB::purge();
		DB::statement("SET ROLE $owner");
		$switches = [
			fn () => DB::statement("SET LOCAL ROLE $tenant"),
			fn () => DB::select("SELECT set_config('role', ?, true)", [$tenant]),
			fn () => [DB::statement("SET LOCAL ROLE $tenant"), DB::statement('SET LOCAL search_path TO public')],
		];
		foreach ($switches as $switch) {
			$this->assertBothFormsCommitUnlessLate(fn () => [$switch(), $this->note()]);
			$this->assertSame($owner, DB::scalar('SELECT current_user'));
		}
		$this->job(fn () => [DB::statement("SET ROLE $tenant"), $this->note(), DB::statement("SET ROLE $owner")]);
		$this->assertSame([7], $this->column("SELECT COUNT(*) FROM notes WHERE body = id || '$tenant'"));

		// A switch that the fence does not see.
		$this->database->pdo->exec("GRANT ALL ON redislock_fences TO $login");
		DB::statement('RESET ROLE');
		$this->assertBothFormsCommitUnlessLate(fn () => [DB::getPdo()->exec("SET LOCAL ROLE $tenant"), $this->note()]);
	}

	public function testATransactionCanBecomeReadOnly(): void
	{
		$this->useDatabase('pgsql');
		$failedSavepoint = fn () => rescue(fn () => DB::transaction(fn () => throw new Exception()), report: false);
		foreach (['SET TRANSACTION READ ONLY', 'SET LOCAL transaction_read_only = on'] as $sql) {
			$read = fn () => [DB::statement($sql), DB::table('counters')->count()][1];
			$this->assertSame(2, $this->job(fn ($job) => $job->fencedTransaction($read), fences: false));
			$this->assertBothFormsCommitUnlessLate(fn () => [$this->note(), DB::statement($sql), $failedSavepoint()]);
		}
		// The rollback frees the row that the early check has locked.
		$undone = fn () => DB::transaction(fn () => [DB::statement($sql), throw new Exception()]);
		$work = fn () => [$this->note(), rescue($undone, report: false), $this->overtake('a')];
		$this->assertRefused(fn () => $this->job(fn ($job) => $job->fencedTransaction($work), fences: false));
	}

	#[TestWith(['pgsql', '', 'SELECT 1 AS a INTO made'], 'pgsql, SELECT INTO')]
	#[TestWith(['pgsql', '', "COMMIT PREPARED 'x'"], 'pgsql, COMMIT PREPARED')]
	#[TestWith(['mysql', '', 'SET DEFAULT ROLE NONE'], 'mysql, SET DEFAULT ROLE')]
	#[TestWith(['mysql', 'NO_BACKSLASH_ESCAPES', "SET @a = '\\'; UPDATE counters SET n = 1 -- '"], 'mysql, backslash')]
	#[TestWith(['mysql', 'ANSI_QUOTES', 'SET @"a\" = 1; UPDATE counters SET n = 1 -- "'], 'mysql, ANSI_QUOTES')]
	public function testAWriteThatLooksHarmlessIsRefused(string $kind, string $mode, string $sql): void
	{
		$this->useDatabase($kind, ['modes' => [$mode]]);
		$late = fn () => [DB::select('SELECT 1'), $this->overtake('a'), DB::unprepared($sql)];
		$this->assertRefused(fn () => $this->job($late));
		$this->assertSame(0, $this->database->committed());
	}

	#[TestWith([false], 'mysql')]
	#[TestWith([true], 'mysql, emulated')]
	public function testAJobWritesWhileItStreamsFromAnUnbufferedConnection(bool $emulates): void
	{
		$options = [PDO::MYSQL_ATTR_USE_BUFFERED_QUERY => false, PDO::ATTR_EMULATE_PREPARES => $emulates];
		$this->useDatabase('mysql', ['read' => ['options' => $options], 'write' => [], 'options' => $options]);
		$this->database->pdo->exec("INSERT INTO notes (body) VALUES ('a'), ('b'), ('c')");
		$copy = fn (Closure $write) => fn () => DB::table('notes')->orderBy('id')->cursor()->map(
			fn (object $row) => [$write(fn () => DB::table('counters')->where('id', 1)->increment('n')), $row][1],
		)->all();
		foreach ([value(...), DB::transaction(...)] as $write) {
			$this->assertEquals($this->job($copy($write), fences: false), $this->job($copy($write)));
		}
		$this->assertSame(12, $this->database->committed());

		$problem = $this->thrownBy(fn () => $this->job(function (): void {
			foreach (DB::getReadPdo()->query('SELECT * FROM notes') as $row) {
				$this->note();
			}
		}));
		$this->assertInstanceOf(CannotFenceException::class, $problem?->getPrevious());
		$this->assertStringContainsString('Read in chunks', $problem->getMessage());
	}

	#[TestWith([false], 'mysql')]
	#[TestWith([true], 'mysql, killed')]
	public function testACursorThatOutlivesItsJobLeavesThePrimaryFree(bool $isKilled): void
	{
		$options = [PDO::MYSQL_ATTR_USE_BUFFERED_QUERY => false];
		$this->useDatabase('mysql', ['read' => ['options' => $options], 'write' => [], 'options' => $options]);
		// More than a socket holds, so that the server is still sending.
		$query = "SELECT REPEAT('x', 4000000) FROM counters, counters AS b";
		$rows = $this->job(function () use ($query, $isKilled) {
			$session = DB::scalar('SELECT CONNECTION_ID()');
			$rows = DB::cursor($query);
			$rows->current();
			if ($isKilled) {
				$this->database->pdo->exec("KILL $session");
			}
			return $rows;
		});
		$this->assertTrue($this->note());
		$problem = $this->thrownBy(fn () => $this->assertSame(4, iterator_count($rows)));
		$this->assertSame($isKilled, str_contains((string) $problem?->getMessage(), 'rows could not be read'));
		$this->assertSame($isKilled, $problem !== null);
	}

	private function assertBothFormsCommitUnlessLate(Closure $work): void
	{
		foreach ([true, false] as $fences) {
			$run = fn (Closure $work, string $lock) => $this->job(
				fn ($job) => $fences ? DB::transaction($work) : $job->fencedTransaction($work),
				$fences,
				$lock,
			);
			$before = count($this->column('SELECT id FROM notes'));
			$run($work, 'a');
			$lock = uniqid();
			$this->assertRefused(fn () => $run(fn () => [$this->overtake($lock), $work()], $lock));
			$this->assertCount($before + 1, $this->column('SELECT id FROM notes'));
		}
	}

	private function assertRefused(Closure $work): void
	{
		$problem = $this->thrownBy($work);
		$cause = $problem instanceof StaleFenceException ? $problem : $problem?->getPrevious();
		$this->assertInstanceOf(StaleFenceException::class, $cause, (string) $problem);
	}

	private function job(Closure $work, bool $fences = true, string $lock = 'a'): mixed
	{
		return $this->runSynchronously($work, [(new Fenced($lock))->fenceWrites($fences)]);
	}

	private function note(): bool
	{
		return DB::table('notes')->insert(['body' => uniqid()]);
	}

	private function overtake(string $lock): void
	{
		(new FenceGuard($this->database->pdo))->claim($lock, FenceGuard::MAX_FENCE);
	}

	private function thrownBy(Closure $work): ?Throwable
	{
		try {
			$work();
			return null;
		} catch (Throwable $problem) {
			return $problem;
		}
	}
}
