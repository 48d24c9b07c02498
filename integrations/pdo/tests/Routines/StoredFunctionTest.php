<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Routines;

use RedisLock\Pdo\Tests\Support\StoryTestCase;

/** A query that calls a function which writes is fenced like a write, and any other query remains a read. */
final class StoredFunctionTest extends StoryTestCase
{
	protected static function stories(): iterable
	{
		foreach (['pgsql', 'mysql'] as $driver) {
			$create = static fn (string $name, string $body, string $result = '7', string $trait = ''): string =>
				$driver === 'pgsql'
					? "other: CREATE OR REPLACE FUNCTION east.$name() RETURNS INT LANGUAGE plpgsql $trait
						AS \$\$ BEGIN $body RETURN $result; END \$\$"
					: "other: DROP FUNCTION IF EXISTS east.$name;
						CREATE FUNCTION east.$name() RETURNS INT READS SQL DATA BEGIN $body RETURN $result; END";
			$start = [$driver, 'create the schema east', $create('bump', 'WRITE;')];
			$call = 'query: SELECT east.bump()';
			yield "a holder's call commits" => [
				...$start, "$call => 7", 'begin', "$call => 7", 'commit', 'committed => 2',
			];
			yield 'a stale call is rejected' => [
				...$start, 'read', 'successor', "$call => rejected", 'committed => 0',
			];
			yield 'so is its transaction' => [
				...$start, 'begin', "$call => 7", 'successor', 'commit => rejected', 'committed => 0',
			];
			yield 'so is a call through a function that claims not to write' => [
				...$start, $create('outer_one', '', 'east.bump()', 'STABLE'), 'read', 'successor',
				'query: SELECT east.outer_one() => rejected', 'committed => 0',
			];
			yield 'so is a call in a query of an exempt table' => [
				...$start, 'other: CREATE TABLE queue AS SELECT 1 AS id', 'read', 'successor',
				'query: SELECT * FROM queue WHERE east.bump() = 7 => rejected', 'committed => 0',
			];
			yield 'a stale job may call functions that only read' => [
				...$start, $create('report', '', "LENGTH(REPLACE('a 😀(', 'a 😀', ''))"), 'read', 'successor',
				"query: SELECT east.report() + LENGTH('east.bump()') => 12",
			];
			yield 'a function is noticed that was missing at first' => [
				...$start, 'query: SELECT east.late() => fails', $create('late', 'WRITE;'), 'successor',
				'query: SELECT east.late() => rejected', 'committed => 0',
			];
			yield 'so is one that has been replaced since the last job' => [
				...$start, $create('late', ''), 'query: SELECT east.late() => 7', $create('late', 'WRITE;'), 'next job',
				'read', 'successor', 'query: SELECT east.late() => rejected', 'committed => 0',
			];
			yield 'a view does not hide the call' => [
				...$start, 'other: CREATE VIEW east.bumps AS SELECT east.bump() AS a',
				'other: CREATE VIEW east.outer_one AS SELECT * FROM east.bumps', 'SWITCH', 'read', 'successor in east',
				'query: SELECT * FROM outer_one => rejected', 'committed => 0',
			];
			if ($driver === 'pgsql') {
				yield 'a read-only transaction may call a function that could write' => [
					...$start, $create('maybe', 'IF FALSE THEN WRITE; END IF;'), 'START TRANSACTION READ ONLY',
					'query: SELECT east.maybe() => 7', 'COMMIT',
				];
				yield 'a function may write and switch the schema' => [
					...$start, $create('enter', "WRITE; PERFORM set_config('search_path', 'pg_catalog', false);"),
					'query: SELECT east.enter() => 7', 'RESET search_path', 'read', 'successor',
					'query: SELECT east.enter() => rejected', 'committed => 1',
				];
			} else {
				yield 'an unbuffered call commits and returns its rows' => [
					...$start, 'connect: without buffering', "$call => 7", 'isUnbuffered => yes', 'committed => 1',
				];
				yield 'a call that would leave its rows unread is refused before it writes' => [
					...$start, 'SELECT east.bump() => refused', 'SELECT east.bump() INTO @a', 'committed => 1',
				];
			}
		}
		yield 'a function in standard SQL, or one that is spelled like a column, is a write too' => [
			'pgsql', 'create the schema east', 'other: CREATE TABLE east.one AS SELECT 1 AS id',
			'other: CREATE FUNCTION east.bump(east.one) RETURNS INT BEGIN ATOMIC WRITE RETURNING 1; END',
			'SWITCH', 'read', 'successor in east', 'query: SELECT one.bump FROM one => rejected', 'committed => 0',
		];
		yield 'a stale setval() is rejected before it runs, because no rollback undoes it' => [
			'pgsql', 'other: CREATE TABLE extra (id SERIAL)', 'read', 'successor',
			"query: SELECT setval('extra_id_seq', 50) => rejected", 'query: SELECT last_value FROM extra_id_seq => 1',
		];
		yield 'a script may set the isolation level before its query' => [
			'pgsql', 'begin', 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SELECT abs(id) FROM writes', 'commit',
		];
		yield 'FOUND_ROWS() still describes the query of the job' => [
			'mysql', 'query: SELECT SQL_CALC_FOUND_ROWS id FROM writes LIMIT 1 => 1', 'query: SELECT FOUND_ROWS() => 2',
		];
		yield 'the search for functions does not take the snapshot of a transaction' => [
			'mysql', 'begin', 'query: SELECT ABS(value) FROM writes WHERE id = 2 FOR UPDATE => 0', 'other: WRITE',
			'query: SELECT value FROM writes WHERE id = 1 => 1',
		];
		if (!getenv('TEST_MYSQL')) {
			$limit = 'SET STATEMENT max_statement_time = 5 FOR';
			yield 'a time limit does not change what a statement is' => [
				'mysql', 'begin', ['once', "query: $limit SELECT 3 => 3", "$limit WRITE"], 'commit', 'successor',
				"query: $limit SELECT 3 => 3", "$limit WRITE => rejected", 'committed => 1',
			];
			yield 'a script may keep one write out of the binary log' => [
				'mysql', 'WRITE; SET STATEMENT sql_log_bin = 0 FOR WRITE', 'committed => 2',
			];
		}
	}
}
