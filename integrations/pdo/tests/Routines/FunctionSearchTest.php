<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Routines;

use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Tests\Support\StoryTestCase;

/** The search for functions that write finds rare calls too, and does not disturb a job that only reads. */
final class FunctionSearchTest extends StoryTestCase
{
	private const RESTRICTED = 'connect: as a user without rights to any code';

	public function testAMariaDbWithoutItsTableOfRoutinesStillFencesJobs(): void
	{
		$admin = Server::fresh('mysql')->connect();
		if (!str_contains($admin->query('SELECT VERSION()')->fetchColumn(), 'MariaDB')) {
			$this->markTestSkipped('only MariaDB has mysql.proc');
		}
		$admin->exec('RENAME TABLE mysql.proc TO mysql.proc_away');
		try {
			$this->testStory('mysql', ['query: SELECT MAX(value) FROM writes => 0', 'successor', 'write => rejected']);
		} finally {
			$admin->exec('RENAME TABLE mysql.proc_away TO mysql.proc');
		}
	}

	protected static function stories(): iterable
	{
		yield from self::onPostgreSql();
		yield from self::onMySql();
		yield from self::byName();
	}

	private static function byName(): iterable
	{
		$table = static fn (int $n): string => "(SELECT (c$n) FROM (SELECT 1 AS c$n) a) t$n";
		$many = implode(', ', array_map($table, range(1, 55)));
		foreach (['pgsql' => '"', 'mysql' => '`'] as $driver => $quote) {
			$body = $driver === 'pgsql'
				? 'LANGUAGE plpgsql AS $$ BEGIN WRITE; RETURN 7; END $$'
				: 'READS SQL DATA BEGIN WRITE; RETURN 7; END';
			$start = [$driver, 'create the schema east', "other: CREATE FUNCTION east.bump() RETURNS INT $body"];
			$sources = [
				'after a comma' => ['v', '(SELECT 1 AS b WHERE 1 = 1) a, v'],
				'in a join' => ['v', '((SELECT 1 AS b) a JOIN /* c */ east.v ON 1 = 1)'],
				'in parentheses' => ['v', '(v CROSS JOIN (SELECT 1 AS b) a)'],
				'with capitals' => ["{$quote}Big$quote", "{$quote}Big$quote"],
				'with an accent' => ['é', 'é'],
				'with a quote' => ["{$quote}it's$quote", "{$quote}it's$quote"],
				'with a backslash' => ["{$quote}a\\b$quote", "{$quote}a\\b$quote"],
				'that also qualifies a column' => ['v', 'v WHERE (v.n = 7)'],
				'among many names' => ['v', "$many, v"],
			];
			foreach ($sources as $title => [$view, $from]) {
				yield "a view is found $title" => [
					...$start, "other: CREATE VIEW east.$view AS SELECT east.bump() AS n", 'SWITCH',
					'query: SELECT 1 FROM redislock_fences LIMIT 1 => 1', 'successor in east',
					"query: SELECT n FROM $from => rejected", 'committed => 0',
				];
				yield "in a transaction, a view is found $title" => [
					...$start, "other: CREATE VIEW east.$view AS SELECT east.bump() AS n", 'SWITCH', 'begin',
					"query: SELECT n FROM $from => 7", 'successor in east', 'commit => rejected', 'committed => 0',
				];
			}
			yield "a stale job's transaction may read a table" => [
				...$start, 'other: CREATE TABLE east.one AS SELECT 1 AS id', 'SWITCH', 'begin',
				'query: SELECT id FROM one WHERE (id = 1) => 1', 'successor in east', 'commit',
			];
			yield 'a call is looked up in the schema of its function' => [
				...$start, 'other: CREATE FUNCTION east.outer_one() RETURNS INT ' . ($driver === 'pgsql'
					? "LANGUAGE plpgsql SET search_path = east AS 'BEGIN RETURN BUMP(); END'"
					: 'READS SQL DATA RETURN BUMP()'),
				'read', 'successor', "query: SELECT {$quote}east$quote . OUTER_ONE() => rejected", 'committed => 0',
			];
		}
		yield 'a hidden view is a read in a database without functions' => [
			'mysql', 'create the schema east', 'other: CREATE VIEW east.report AS SELECT * FROM redislock.writes',
			self::RESTRICTED, 'SWITCH', 'read', 'successor in east', 'query: SELECT id FROM report WHERE id = 1 => 1',
		];
	}

	private static function onPostgreSql(): iterable
	{
		$create = static fn (string $head, string $body): string =>
			"other: CREATE FUNCTION east.$head RETURNS INT LANGUAGE plpgsql AS \$\$ $body RETURN 7; END \$\$";
		$start = [
			'pgsql', 'create the schema east', $create('bump()', 'BEGIN WRITE;'),
			$create('maybe()', 'BEGIN IF FALSE THEN WRITE; END IF;'),
		];
		$calls = [
			'in a cursor' => [
				$create('f()', 'DECLARE c REFCURSOR; BEGIN OPEN c FOR WRITE RETURNING 1; MOVE c;'), 'f()',
			],
			'that creates a table with INTO' => [
				"other: CREATE FUNCTION east.f() RETURNS VOID LANGUAGE sql AS 'SELECT 1 INTO east.made'", 'f()',
			],
			'for any row' => [$create('f(r RECORD)', 'BEGIN WRITE;'), 'w.f FROM public.writes w'],
			'that is spelled like a field' => [$create('f(a INT)', 'BEGIN WRITE;'), '(1).f'],
			'behind a stable column' => [
				"other: CREATE TABLE east.one AS SELECT 1 AS id;
					CREATE FUNCTION east.f(east.one) RETURNS INT STABLE LANGUAGE sql AS 'SELECT east.bump()'",
				'one.f FROM one',
			],
			'behind standard SQL' => ['other: CREATE FUNCTION east.f() RETURNS INT RETURN east.bump()', 'f()'],
			'behind a default' => ['other: CREATE FUNCTION east.f(a INT = east.bump()) RETURNS INT RETURN 1', 'f()'],
			'that is built in, behind a view' => [
				"other: CREATE SEQUENCE east.s; CREATE VIEW east.v AS SELECT setval('east.s', 9)", '* FROM v',
			],
		];
		foreach ($calls as $title => [$definition, $call]) {
			yield "a stale job cannot write with a function $title" => [
				...$start, $definition, 'SWITCH', 'read', 'successor in east', "query: SELECT $call => rejected",
				'committed => 0',
			];
		}
		yield "the search does not wait for another tenant's migration" => [
			...$start, 'other: CREATE TABLE east.one (id INT); CREATE VIEW east.writes AS SELECT * FROM east.one;
				CREATE FUNCTION east.abs() RETURNS BIGINT RETURN (SELECT count(*) FROM east.one)',
			'other: BEGIN; LOCK TABLE east.one', 'query: SELECT abs(value) FROM writes => 0', 'other: ROLLBACK',
		];
		$template = <<<'SQL'
			other: CREATE FUNCTION east.f() RETURNS TEXT LANGUAGE sql
			AS $$ SELECT b FROM public.writes, format(E'{\"a\":\"%s\",\"b?\":1,\":c\":2}', id) b WHERE id = 1 $$
			SQL;
		yield "a function's body may have escaped quotes" => [
			...$start, $template, 'read', 'successor', 'query: SELECT length(east.f()) => 23',
		];
		yield 'a random value is no write' => [
			...$start, 'other: CREATE EXTENSION "uuid-ossp" SCHEMA east; CREATE EXTENSION pgcrypto SCHEMA east',
			'read', 'successor', "query: SELECT length(east.uuid_generate_v4() || east.gen_salt('des')) => 38",
		];
		yield 'a user who cannot read the catalogue works, and is fenced' => [
			...$start, self::RESTRICTED, 'begin', 'query: SELECT count(*) FROM writes => 2', 'commit',
			'query: SELECT east.bump() => 7', 'successor', 'query: SELECT value FROM writes WHERE id = 1 => 1',
			'query: SELECT east.bump() => rejected', 'committed => 1',
		];
		yield 'a read-only session may call a function that could write' => [
			...$start, 'SET default_transaction_read_only = on', 'query: SELECT east.maybe() => 7',
			'RESET default_transaction_read_only', 'successor', 'query: SELECT east.bump() => rejected',
		];
		yield 'so may a read-only script' => [
			...$start, 'in one scope: SELECT east.maybe() | begin | SET TRANSACTION READ ONLY; SELECT east.maybe()',
			'commit',
		];
		yield 'a script cannot write before it becomes read-only' => [
			...$start, 'begin', 'successor', 'SELECT east.bump(); SET TRANSACTION READ ONLY', 'commit => fails',
			'committed => 0',
		];
		yield 'a function may make the transaction read-only' => [
			...$start, $create('f()', "BEGIN EXECUTE 'SET TRANSACTION READ ONLY';"), 'begin',
			'query: SELECT east.f() => 7', 'commit',
		];
	}

	private static function onMySql(): iterable
	{
		$start = [
			'mysql', 'create the schema east',
			'other: CREATE FUNCTION east.bump() RETURNS INT READS SQL DATA BEGIN WRITE; RETURN 7; END',
			'other: CREATE FUNCTION east.tax(a INT) RETURNS INT DETERMINISTIC RETURN 2 * a',
			'other: CREATE VIEW east.report AS SELECT * FROM redislock.writes',
			'other: CREATE VIEW east.bumps AS SELECT east.bump()', self::RESTRICTED, 'SWITCH',
		];
		yield 'FOUND_ROWS() describes a query with hidden code' => [
			...$start, 'query: SELECT SQL_CALC_FOUND_ROWS id FROM report LIMIT 1 => 1',
			'query: SELECT FOUND_ROWS() => 2',
			'query: SELECT SQL_CALC_FOUND_ROWS tax(id) FROM redislock.writes LIMIT 1 => 2',
			'query: SELECT FOUND_ROWS() => 2',
		];
		yield 'an export of a hidden view still streams' => [
			...$start, 'without buffering: SELECT * FROM report => streams',
		];
		yield 'a stale job cannot write through a hidden view' => [
			...$start, 'begin', 'query: SELECT * FROM bumps => 7', 'successor in east', 'commit => rejected',
			'query: SELECT * FROM bumps => rejected', 'committed => 0',
		];
		yield 'nor through one of which it may only read a column' => [
			...array_slice($start, 0, -2), 'other: CREATE VIEW east.part AS SELECT east.bump() AS n', self::RESTRICTED,
			'other: REVOKE SELECT, INSERT, UPDATE ON east.* FROM restricted@localhost;
				GRANT ALL ON east.redislock_fences TO restricted@localhost;
				GRANT SELECT (n) ON east.part TO restricted@localhost',
			'SWITCH', 'begin', 'query: SELECT n FROM part => 7', 'successor in east', 'commit => rejected',
		];
		yield 'the search for views does not take the snapshot of a transaction' => [
			...array_slice($start, 0, -2), 'other: CREATE TABLE east.one AS SELECT 1 AS id', 'SWITCH', 'begin',
			'query: SELECT id FROM one WHERE (id = 1) FOR UPDATE => 1', 'other: WRITE',
			'query: SELECT value FROM redislock.writes WHERE id = 1 => 1',
		];
		yield 'a script may call a function' => [
			...$start, 'SET @a = 1; SELECT bump()', 'query: SELECT bump(); SELECT 1 => 7', 'successor in east',
			'SET @a = 1; SELECT bump() => rejected', 'query: SELECT bump(); SELECT 1 => rejected', 'committed => 2',
		];
		$read = 'query: SELECT MAX(value) FROM writes';
		yield 'the search does not use up the isolation level of the next transaction' => [
			'mysql', 'SET TRANSACTION ISOLATION LEVEL READ COMMITTED', 'begin', "$read => 0", 'other: WRITE',
			"$read => 1", 'commit',
		];
		yield 'nor that of the next query' => [
			'mysql', 'other: BEGIN', 'other: WRITE',
			"in one scope: SET TRANSACTION ISOLATION LEVEL READ UNCOMMITTED | $read => 1",
			"$read => 0", 'other: ROLLBACK',
		];
	}
}
