<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Lexer;

use PDO;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Lexer\Statement;
use RedisLock\Pdo\Tests\Support\Server;

/** Statements that begin like harmless ones, and texts that depend on the session. */
final class StatementEffectsTest extends TestCase
{
	#[TestWith(['pgsql', 'SELECT * INTO copy FROM t', 'Write', false])]
	#[TestWith(['pgsql', 'WITH x AS (SELECT 1) SELECT * INTO copy FROM x', 'Write', false])]
	#[TestWith(['pgsql', 'EXPLAIN ANALYZE CREATE TABLE copy AS SELECT 1', 'Write', false])]
	#[TestWith(['pgsql', 'EXPLAIN (ANALYZE) EXECUTE remove', 'Write', false])]
	#[TestWith(['pgsql', 'SELECT \'into\' AS "into"', 'Read', false])]
	#[TestWith(['pgsql', 'WITH x AS (SELECT $é$l\'a$é$) UPDATE t SET a = \'b\'', 'Write', false])]
	#[TestWith(['pgsql', 'WITH é$a$ AS (DELETE FROM t RETURNING 1) SELECT * FROM é$a$', 'Write', false])]
	#[TestWith(['pgsql', "WITH x AS (SELECT E'a'\n'it\\'s') UPDATE t SET a = 'b'", 'Write', false])]
	#[TestWith(['pgsql', "COMMIT PREPARED 'x'", 'Other', false])]
	#[TestWith(['pgsql', "PREPARE TRANSACTION 'x'", 'Commit', true])]
	#[TestWith(['pgsql', 'LOCK TABLE t', 'Read', false])]
	#[TestWith(['pgsql', 'CREATE TABLE a (); CREATE TABLE b ()', 'Other', false])]
	#[TestWith(['pgsql', 'ROLLBACK; DELETE FROM t', 'Other', true])]
	#[TestWith(['pgsql', 'SELECT 1; COMMIT', 'Other', true])]
	#[TestWith(['mysql', 'SELECT 1 INTO @a', 'Read', false])]
	#[TestWith(['mysql', "SELECT 1 INTO OUTFILE 'f'", 'Other', true])]
	#[TestWith(['mysql', 'ANALYZE TABLE t UPDATE HISTOGRAM ON a', 'Other', true])]
	#[TestWith(['mysql', 'ANALYZE FORMAT=JSON DELETE FROM t', 'Write', false])]
	#[TestWith(['mysql', 'SET DEFAULT ROLE r FOR u', 'Other', true])]
	#[TestWith(['mysql', 'RESET QUERY CACHE', 'Other', true])]
	#[TestWith(['mysql', 'LOAD INDEX INTO CACHE t', 'Other', true])]
	#[TestWith(['mysql', 'START REPLICA', 'Other', true])]
	#[TestWith(['mysql', 'CREATE TEMPORARY TABLE t (a INT)', 'Other', false])]
	#[TestWith(['mysql', 'DO 1; DROP TABLE t', 'Other', true])]
	#[TestWith(['mysql', 'SELECT 1 AS "a\"; DELETE FROM t; SELECT 1 AS "b"', 'Other', true])]
	#[TestWith(['mysql', "SET sql_mode = 'NO_BACKSLASH_ESCAPES'; SELECT '\\'; DELETE FROM t -- '", 'Other', true])]
	#[TestWith(['mysql', 'INSERT INTO t VALUES ("a\"")', 'Write', false])]
	#[TestWith(['mysql', "SET sql_mode = ''; DELETE FROM t", 'Write', false])]
	#[TestWith(['mysql', 'SELECT /*!40001 SQL_NO_CACHE */ * FROM t', 'Read', false])]
	#[TestWith(['pgsql', 'SELECT 1INTO copy', 'Write', false])]
	#[TestWith(['pgsql', 'EXPLAIN ("analyze") EXECUTE remove', 'Write', false])]
	#[TestWith(['pgsql', "SELECT 'a", 'Write', false])]
	#[TestWith(['mysql', "SELECT 1.0INTO OUTFILE 'f'", 'Other', true])]
	#[TestWith(['mysql', "SELECT 1e1INTO OUTFILE 'f'", 'Other', true])]
	#[TestWith(['mysql', 'SET `autocommit` = 1', 'Other', true])]
	#[TestWith(['mysql', 'SET @a = "autocommit"', 'Read', false])]
	#[TestWith(['mysql', 'SET STATEMENT max_statement_time = 5 FOR SELECT 1', 'Read', false])]
	#[TestWith(['mysql', 'SET STATEMENT max_statement_time = 5 FOR COMMIT', 'Commit', true])]
	#[TestWith(['mysql', 'SET STATEMENT lock_wait_timeout = 5 FOR CREATE TABLE t SELECT 1 FOR UPDATE', 'Other', true])]
	#[TestWith(['sqlite', 'PRAGMA main."user_version" = 2', 'Write', false])]
	#[TestWith(['sqlite', 'PRAGMA user_version', 'Read', false])]
	public function testEffect(string $driver, string $sql, string $kind, bool $mayCommit): void
	{
		$statement = new Statement($sql, $driver);
		$this->assertSame([$kind, $mayCommit], [$statement->kind->name, $statement->mayCommit()]);
	}

	#[TestWith(['mysql', "SET sql_mode = 'NO_BACKSLASH_ESCAPES'", "SELECT '\\'; DELETE FROM writes -- '"])]
	#[TestWith(['pgsql', 'SET standard_conforming_strings = off', "SELECT '\\''; DELETE FROM writes -- '"])]
	public function testABackslashMeansWhatItMeansToTheSession(string $driver, string $switch, string $sql): void
	{
		$pdo = Server::fresh($driver)->connect();
		$this->assertSame('Read', Statement::of($sql, $pdo)->kind->name);
		$pdo->exec($switch);
		$this->assertSame('Write', Statement::of($sql, $pdo)->kind->name);
	}

	public function testWithoutEscapesAScriptWithABackslashBeforeAQuoteIsAnOrdinaryWrite(): void
	{
		$statement = new Statement('SELECT "a\"; DELETE FROM t', 'mysql', hasEscapes: false);
		$this->assertSame('Write', $statement->kind->name);
	}

	public function testTheCacheIsBounded(): void
	{
		$pdo = new PDO('sqlite::memory:');
		$this->assertSame(Statement::of('SELECT 0', $pdo), Statement::of('SELECT 0', $pdo));
		$first = \WeakReference::create(Statement::of('SELECT 0', $pdo));
		$long = \WeakReference::create(Statement::of('SELECT 0' . str_repeat(', 0', 1000), $pdo));
		$this->assertNull($long->get());
		array_map(static fn (int $number) => Statement::of("SELECT $number", $pdo), range(1, 1000));
		$this->assertNull($first->get());
	}
}
