<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use Closure;
use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\FenceTable;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Tests\Support\HostileTexts;

/** Texts with several statements. In the data sets, @ stands for a write. */
final class ScriptTest extends TestCase
{
	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	private Server $server;

	private PDO $pdo;

	private FencedConnection $fenced;

	private Scope $scope;

	protected function tearDown(): void
	{
		$this->scope->close();
		unset($this->pdo, $this->fenced, $this->scope);
		gc_collect_cycles();
		match ($this->server->driver) {
			'pgsql' => $this->server->connect()->exec('DROP SCHEMA IF EXISTS north CASCADE'),
			'mysql' => $this->server->connect()->exec('DROP DATABASE IF EXISTS north; DROP PROCEDURE IF EXISTS bump'),
			'sqlite' => null,
		};
	}

	#[TestWith(['pgsql', 'BEGIN; @; COMMIT;'])]
	#[TestWith(['pgsql', "-- a; COMMIT\nbegin work; @ AND '; COMMIT' <> \$\$;\$\$;\n/* COMMIT; */ end; -- done"])]
	#[TestWith(['pgsql', 'BEGIN ISOLATION LEVEL REPEATABLE READ; @; SAVEPOINT a; @; ROLLBACK TO a; COMMIT'])]
	#[TestWith(['pgsql', "SET lock_timeout = '9s'; BEGIN; CREATE TEMP TABLE t (); @; COMMIT; ANALYZE writes"])]
	#[TestWith(['pgsql', 'BEGIN; @; SET LOCAL ROLE pg_monitor; COMMIT'])]
	#[TestWith(['pgsql', "BEGIN; SET LOCAL search_path = ''; UPDATE public.writes SET value = 1; COMMIT"])]
	#[TestWith(['pgsql', "SET search_path = ''; BEGIN; UPDATE public.writes SET value = 1; COMMIT"])]
	#[TestWith(['pgsql', 'BEGIN ISOLATION LEVEL SERIALIZABLE; @; SET LOCAL search_path = north; COMMIT'])]
	#[TestWith(['pgsql', 'BEGIN; SET search_path = north, public; LOCK writes; @; COMMIT'])]
	#[TestWith(['pgsql', 'BEGIN; @; DO $$ BEGIN SET LOCAL search_path = north; END $$; COMMIT'])]
	#[TestWith(['pgsql', "BEGIN; @ AND set_config('search_path', 'north', true) <> ''; COMMIT"])]
	#[TestWith(['pgsql', 'SET default_transaction_read_only = off; BEGIN; @; COMMIT'])]
	#[TestWith(['mysql', 'BEGIN; @; COMMIT;'])]
	#[TestWith(['mysql', "SET @a = 'it\\'s; COMMIT'; START TRANSACTION; @; # ;\nCOMMIT; /*!40101 SET @a = 1 */;"])]
	#[TestWith(['mysql', "SET SQL_MODE = \"NO_AUTO_VALUE_ON_ZERO\"; BEGIN; @ AND 'it\\'s' <> 'a\\nb'; COMMIT"])]
	#[TestWith(['mysql', "SET @old_sql_mode=@@sql_mode; BEGIN; @ AND '\\n'<>''; COMMIT; SET sql_mode=@old_sql_mode"])]
	#[TestWith(['sqlite', 'BEGIN; @; COMMIT;'])]
	#[TestWith(['sqlite', "\u{FEFF}BEGIN;\r\n@;\r\nCOMMIT;\r\n"])]
	#[TestWith(['sqlite', "\u{FEFF}BEGIN; -- joined files\n\u{FEFF}@;\n\u{FEFF}COMMIT;\n\u{FEFF}"])]
	#[TestWith(['sqlite', 'BEGIN IMMEDIATE TRANSACTION; @; END TRANSACTION'])]
	#[TestWith(['sqlite', 'PRAGMA foreign_keys=OFF; BEGIN; @; COMMIT; PRAGMA foreign_keys=ON;'])]
	#[TestWith(['sqlite', 'BEGIN; @; CREATE TRIGGER t AFTER DELETE ON writes BEGIN SELECT 1; END; COMMIT'])]
	public function testAScriptThatCommitsIsCheckedInItsOwnTransaction(string $driver, string $script): void
	{
		foreach ([PDO::ERRMODE_EXCEPTION, PDO::ERRMODE_SILENT] as $mode) {
			$this->begin($driver, [PDO::ATTR_ERRMODE => $mode]);
			try {
				$this->execute($script, fn () => (new FenceGuard($this->server->connect()))->claim('a', 6));
				$this->fail('the stale script has succeeded');
			} catch (StaleFenceException $stale) {
				$this->assertSame($stale, $this->scope->refusal());
			}
			$this->assertSame([0, false], [$this->value(), $this->fenced->inTransaction()]);
			// The application cannot know that we have rolled back.
			$this->assertNotFalse($this->execute('ROLLBACK'));
		}
		$this->begin($driver);
		$rows = $this->execute($script);
		$this->assertSame([1, false], [$this->value(), $this->fenced->inTransaction()]);

		$this->begin($driver);
		$this->assertSame($this->pdo->exec(self::withWrites($script)), $rows);
	}

	#[TestWith(['pgsql', 'BEGIN; @ AND LENGTH(%s) > 0; COMMIT', PHP_INT_MAX])]
	#[TestWith(['pgsql', 'BEGIN; DO $$ BEGIN END $$; SELECT LENGTH(%s); @; COMMIT'])]
	#[TestWith(['mysql', '@ AND LENGTH(%s) > 0', PHP_INT_MAX])]
	#[TestWith(['mysql', "SET sql_mode = 'TRADITIONAL'; @ AND LENGTH(%s) > 0"])]
	#[TestWith(['mysql', "SET sql_mode = 'TRADITIONAL'; BEGIN; SET @note = %s; @; COMMIT"])]
	#[TestWith(['sqlite', 'BEGIN; SELECT %s; @; COMMIT', PHP_INT_MAX])]
	public function testALiteralLetsNoStaleWriteThrough(string $driver, string $way, int $bytes = 1000): void
	{
		$this->begin($driver);
		$successor = $this->server->connect();
		$fence = 5;
		$texts = ['a harmless text' => HostileTexts::HARMLESS, 'the bare table' => 'redislock_fences'];
		foreach ($texts + HostileTexts::upTo($bytes) as $title => $text) {
			if (($driver === 'pgsql' && !mb_check_encoding($text)) || ($driver === 'sqlite' && $title === 'NUL')) {
				// PostgreSQL refuses it. For SQLite, PDO cuts the text off, or refuses it in newer versions of PHP.
				continue;
			}
			$this->scope->close();
			$this->scope = Scope::open([new Claim('a', $fence += 2)], ['main']);
			$sql = sprintf(self::withWrites($way), $this->pdo->quote($text));
			$run = fn (?string $checked = null) => $this->pdo->exec($checked ?? $sql);
			$overtaken = static function (?string $checked = null) use ($successor, $fence, $run): int|false {
				(new FenceGuard($successor))->claim('a', $fence + 1);
				return $run($checked);
			};
			$successor->exec('UPDATE writes SET value = 0');
			$outcome = 'committed';
			try {
				$this->fenced->statement($sql, $run);
				$this->fenced->statement($sql, $overtaken);
			} catch (StaleFenceException) {
				$outcome = 'rejected';
			} catch (CannotFenceException $refusal) {
				$outcome = $refusal->getMessage();
			}
			$isTooLarge = strlen($text) > 1_000_000 && str_contains($outcome, 'too large');
			$this->assertSame(
				$isTooLarge ? [$outcome, 0] : ['rejected', 1],
				[$outcome, $successor->query('SELECT value FROM writes WHERE id = 1')->fetchColumn()],
				"$title as a literal in $way",
			);
		}
	}

	public function testAnErrorThatQuotesALiteralIsNotTakenForTheCheck(): void
	{
		$this->begin('sqlite');
		try {
			$this->execute("BEGIN; @; SELECT json_extract('{}', 'integer overflow'); COMMIT");
			$this->fail('the script has succeeded');
		} catch (PDOException) {
			$this->assertTrue($this->fenced->inTransaction());
		}
	}

	#[TestWith(['pgsql', 'BEGIN READ ONLY; SELECT 1; COMMIT'])]
	#[TestWith(['mysql', "SET @a = 'DELETE FROM redislock_fences'; PREPARE a FROM @a; BEGIN; EXECUTE a; COMMIT"])]
	#[TestWith(['pgsql', 'BEGIN; @; DELETE FROM redislock_fences; COMMIT'])]
	#[TestWith(['pgsql', 'BEGIN; @; DELETE FROM "redislock_fences"; COMMIT'])]
	#[TestWith(['pgsql', 'BEGIN; @; DO $$ BEGIN DELETE FROM redislock_fences; END $$; COMMIT'])]
	#[TestWith(['mysql', 'BEGIN; @; DELETE FROM `redislock_fences`; COMMIT'])]
	#[TestWith(['pgsql', 'BEGIN; @; SET search_path = north; SET SESSION AUTHORIZATION pg_monitor; COMMIT'])]
	#[TestWith(['pgsql', 'CREATE SCHEMA north; CREATE FUNCTION north.f() RETURNS INT BEGIN ATOMIC SELECT 1; END'])]
	#[TestWith(['pgsql', 'BEGIN; @; ROLLBACK; BEGIN; COMMIT'])]
	#[TestWith(['mysql', 'CREATE PROCEDURE bump() BEGIN START TRANSACTION; @; COMMIT; END'])]
	#[TestWith(['mysql', 'CREATE PROCEDURE bump() REPEAT @; COMMIT; UNTIL TRUE END REPEAT'])]
	#[TestWith(['mysql', "SET sql_mode = 'NO_BACKSLASH_ESCAPES'; DO '\\', '; COMMIT; '"])]
	#[TestWith(['mysql', "SET sql_mode = 1048576; DO '\\', '; COMMIT; '"])]
	#[TestWith(['mysql', 'CREATE DATABASE north; BEGIN; @; USE north; COMMIT'])]
	#[TestWith(['sqlite', 'BEGIN; CREATE TRIGGER t AFTER DELETE ON writes BEGIN SELECT 1; END'])]
	#[TestWith(['sqlite', 'BEGIN; @; DELETE FROM redislock_fences; COMMIT'])]
	#[TestWith(['sqlite', "BEGIN; @; DELETE FROM 'redislock_fences'; COMMIT"])]
	public function testAScriptWithoutAPlaceForTheCheckIsSentAsItIs(string $driver, string $script): void
	{
		$this->begin($driver);
		$this->execute($script, function (string $sent) use ($script): void {
			$this->assertSame(self::withWrites($script), $sent);
		});
		$this->assertRejectedAtItsStart($driver, $script);
	}

	#[DataProviderExternal(Server::class, 'all')]
	public function testAScriptThatFailsKeepsItsErrorAndItsTransaction(string $driver): void
	{
		$this->begin($driver);
		try {
			$this->execute('BEGIN; @; INSERT INTO writes VALUES (1, 0); COMMIT');
			$this->fail('the script has succeeded');
		} catch (PDOException $problem) {
			$this->assertStringStartsWith('23', $problem->getCode());
		}
		$this->assertTrue($this->fenced->inTransaction());
		$this->execute($driver === 'pgsql' ? 'ROLLBACK' : 'COMMIT');
		$this->assertSame($driver === 'pgsql' ? 0 : 1, $this->value());
	}

	#[TestWith(['CREATE TEMP TABLE sums AS SELECT 1; @; DROP TABLE sums'])]
	#[TestWith(['@; ANALYZE writes'])]
	#[TestWith(['LOCK writes; TRUNCATE writes; INSERT INTO writes VALUES (1, 1)'])]
	#[TestWith(['SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; ALTER TABLE writes ADD tax INT; @'])]
	#[TestWith(['CREATE INDEX ON writes (value); @; SET ROLE pg_monitor'])]
	public function testAScriptWithDdlIsCheckedAtItsCommitOnPostgreSql(string $script): void
	{
		$this->begin('pgsql');
		try {
			$this->execute($script, fn () => (new FenceGuard($this->server->connect()))->claim('a', 6));
			$this->fail('the stale script has succeeded');
		} catch (StaleFenceException) {
			$this->assertSame([0, false], [$this->value(), $this->fenced->inTransaction()]);
		}
		$this->begin('pgsql');
		$this->execute($script);
		$this->assertSame([1, false], [$this->value(), $this->fenced->inTransaction()]);
	}

	#[TestWith(['pgsql', '@; DROP TABLE redislock_fences'])]
	#[TestWith(['pgsql', "@; DO \$\$ BEGIN EXECUTE 'DROP TABLE redislock' || '_fences'; END \$\$"])]
	#[TestWith(['pgsql', 'CREATE SCHEMA north; CREATE FUNCTION north.f() RETURNS INT BEGIN ATOMIC SELECT 1; END; @'])]
	#[TestWith(['pgsql', "@; ANALYZE writes; SET search_path = ''"])]
	#[TestWith(['pgsql', "SET search_path = ''; UPDATE public.writes SET value = 1"])]
	#[TestWith(['pgsql', "SELECT pg_catalog.set_config('search_path', '', false); UPDATE public.writes SET value = 1"])]
	#[TestWith(['mysql', 'USE information_schema; UPDATE redislock.writes SET value = 1'])]
	public function testAScriptThatMayHideTheTableLocksTheRowFirst(string $driver, string $script): void
	{
		$this->begin($driver);
		$successor = $this->server->connect();
		$tryLock = static function () use ($successor, &$isLocked): void {
			try {
				$successor->query('SELECT fence FROM redislock_fences WHERE fence = 5 FOR UPDATE NOWAIT');
			} catch (PDOException) {
				$isLocked = true;
			}
		};
		$this->execute($script, $tryLock);
		$this->assertSame([true, 1], [$isLocked, $this->value()]);
		$this->assertRejectedAtItsStart($driver, $script);
	}

	#[TestWith(['pgsql', "SET work_mem = '8MB'; @", "SET lock_timeout = '50ms'"])]
	#[TestWith(['mysql', 'SET @a = 1; @', 'SET innodb_lock_wait_timeout = 1'])]
	public function testAnOrdinarySettingKeepsNoSuccessorOut(string $driver, string $script, string $impatience): void
	{
		$this->begin($driver);
		$successor = $this->server->connect();
		$successor->exec($impatience);
		$this->expectException(StaleFenceException::class);
		$this->execute($script, static fn () => (new FenceGuard($successor))->claim('a', 6));
	}

	public function testTheCheckInAScriptLeavesTheSchemaAsTheScriptHasSetIt(): void
	{
		$this->begin('pgsql');
		$this->pdo->exec("CREATE SCHEMA north; CREATE TABLE north.paths (path TEXT);
			CREATE FUNCTION north.note() RETURNS trigger LANGUAGE plpgsql AS
				'BEGIN INSERT INTO paths VALUES (current_setting(''search_path'')); RETURN NULL; END';
			CREATE CONSTRAINT TRIGGER note AFTER UPDATE ON writes INITIALLY DEFERRED
				FOR EACH ROW EXECUTE FUNCTION north.note()");
		$this->execute('BEGIN; @; SET search_path = north; COMMIT');
		$this->assertSame(['north'], $this->pdo->query('SELECT path FROM paths')->fetchAll(PDO::FETCH_COLUMN));
	}

	public function testAScriptMayResetTheSchemaThatTheConnectionHadSet(): void
	{
		$this->begin('pgsql');
		$this->pdo->exec('CREATE SCHEMA north; ALTER TABLE redislock_fences SET SCHEMA north; SET search_path = north');
		$this->execute('RESET ALL; @');
		$this->assertSame(1, $this->value());
	}

	/** The second connection would otherwise wait for the first one's lock on the row. */
	public function testASecondConnectionCanClaimAfterAScriptHasSwitchedTheSchema(): void
	{
		$this->begin('pgsql');
		array_map($this->execute(...), ['BEGIN', 'SET search_path = north, public; @']);
		$second = $this->server->connect();
		$second->exec("SET lock_timeout = '1s'");
		$write = 'UPDATE writes SET value = 7 WHERE id = 2';
		$this->assertSame(1, self::fence($second)->statement($write, static fn () => $second->exec($write)));
		$this->execute('COMMIT');
		$this->assertSame(1, $this->value());
	}

	#[TestWith(['sqlite', 'PRAGMA foreign_keys = ON; @', 'PRAGMA foreign_keys', 1])]
	#[TestWith(['sqlite', "PRAGMA main.foreign_keys('yes'); @", 'PRAGMA foreign_keys', 1])]
	#[TestWith(['sqlite', 'PRAGMA synchronous = OFF; @', 'PRAGMA synchronous', 0])]
	#[TestWith(['sqlite', 'PRAGMA journal_mode = DELETE; @', 'PRAGMA journal_mode', 'delete'])]
	#[TestWith(['sqlite', '@; PRAGMA wal_checkpoint', 'SELECT 1', 1])]
	#[TestWith(['pgsql', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; DO $$ BEGIN END $$; @', 'SELECT 1', 1])]
	#[TestWith(['mysql', 'SET @@session.sql_log_bin = 0; @', 'SELECT @@sql_log_bin', 0])]
	#[TestWith(['mysql', "SET binlog_format = 'STATEMENT'; @", 'SELECT @@binlog_format', 'STATEMENT'])]
	#[TestWith(['mysql', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; @', 'SELECT 1', 1])]
	public function testAScriptMayChangeWhatATransactionCannot(string $driver, string $script, string $ask, $is): void
	{
		$this->begin($driver);
		$this->execute($script);
		$this->assertEquals([$is, 1], [$this->pdo->query($ask)->fetchColumn(), $this->value()]);
		$this->assertRejectedAtItsStart($driver, $script);
	}

	#[TestWith(['sqlite', 'PRAGMA foreign_keys = OFF; PRAGMA journal_mode = WAL; @'])]
	#[TestWith(['mysql', 'SET @sql_log_bin = @@sql_log_bin; @'])]
	public function testAScriptThatChangesNoSuchSettingKeepsItsTransaction(string $driver, string $script): void
	{
		$this->begin($driver);
		$this->execute($script, fn () => $this->assertTrue($this->fenced->raw->inTransaction()));
		$this->assertSame(1, $this->value());
	}

	/** MySQL has no SET STATEMENT, so it gets a plain write. */
	#[TestWith(['mysql', '/*M! SET STATEMENT max_statement_time = 9 FOR */ @ AND gtid_seen = 0'])]
	#[TestWith(['pgsql', "SET app.sql_mode = 'a\\b'; @"])]
	public function testAWriteThatOnlyResemblesSuchASettingIsCheckedAtItsCommit(string $driver, string $sql): void
	{
		$this->begin($driver);
		$this->pdo->exec('ALTER TABLE writes ADD gtid_seen INT DEFAULT 0');
		try {
			$this->execute($sql, fn () => (new FenceGuard($this->server->connect()))->claim('a', 6));
			$this->fail('the stale write has committed');
		} catch (StaleFenceException) {
			$this->assertSame(0, $this->value());
		}
	}

	/** Laravel's once() opens such a scope if the job has no lock. */
	public function testAScriptWithUnreadResultsRunsInAScopeWithoutAClaim(): void
	{
		$this->begin('mysql');
		$this->scope->close();
		$this->scope = Scope::open([], ['main']);
		$sql = self::withWrites('@; @');
		$this->fenced->statement($sql, fn () => $this->pdo->query($sql), static fn ($rows) => $rows)->closeCursor();
		$this->assertSame(2, $this->value());
	}

	private function assertRejectedAtItsStart(string $driver, string $script): void
	{
		$this->begin($driver);
		$this->execute('DELETE FROM writes WHERE id = 0');
		(new FenceGuard($this->server->connect()))->claim('a', 6);
		$this->expectException(StaleFenceException::class);
		$this->execute($script, fn () => $this->fail('the stale script was sent'));
	}

	private function begin(string $driver, array $attributes = []): void
	{
		if (isset($this->scope)) {
			$this->scope->close();
			unset($this->pdo);
		}
		$this->server = Server::fresh($driver);
		$this->pdo = $this->server->connect($attributes);
		$this->fenced = self::fence($this->pdo);
		$this->scope = Scope::open([new Claim('a', 5)], ['main']);
	}

	private static function fence(PDO $pdo): FencedConnection
	{
		return new FencedConnection(new FenceTable($pdo, 'redislock_fences', 'create it'), 'main', fn () => false);
	}

	/** @param Closure(string): mixed $before runs after any check that precedes the text */
	private function execute(string $sql, ?Closure $before = null): int|false
	{
		$sql = self::withWrites($sql);
		return $this->fenced->statement($sql, function (?string $checked = null) use ($sql, $before): int|false {
			$before?->__invoke($checked ?? $sql);
			return $this->pdo->exec($checked ?? $sql);
		});
	}

	private static function withWrites(string $script): string
	{
		return preg_replace('/@(?![\w@])/', self::WRITE, $script);
	}

	private function value(): int
	{
		return (int) $this->server->connect()->query('SELECT value FROM writes WHERE id = 1')->fetchColumn();
	}
}
