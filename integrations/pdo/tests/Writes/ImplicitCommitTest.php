<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use RedisLock\Pdo\Tests\Support\StoryTestCase;

/** Statements and settings with which a write commits at an unusual moment. */
final class ImplicitCommitTest extends StoryTestCase
{
	protected static function stories(): iterable
	{
		$create = 'CREATE TABLE extra (id INT)';
		foreach ([$create, 'BEGIN', "DO 1; $create"] as $sql) {
			yield "$sql does not commit a stale write" => [
				'mysql', 'begin', 'WRITE', 'successor', "$sql => rejected", 'rollBack', 'committed => 0',
			];
			yield "nor does the caller's $sql" => [
				'mysql', 'begin', 'WRITE', 'successor', "caller: $sql => rejected", 'rollBack', 'committed => 0',
			];
		}
		yield 'a stale job cannot change the schema in a transaction that has not written' => [
			'mysql', 'begin', 'read', 'query: SELECT value FROM writes => 0', 'successor', "$create => rejected",
		];
		yield 'a write after an implicit commit is checked' => [
			'mysql', 'begin', 'WRITE', $create, 'WRITE', 'successor', 'WRITE => rejected', 'committed => 2',
		];
		yield 'so is one after the implicit commit of a caller\'s transaction' => [
			'mysql', 'caller: begin', 'WRITE', 'BEGIN', 'successor', 'WRITE => rejected', 'committed => 1',
		];
		// As after a deadlock, PDO still reports an open transaction.
		foreach (['again', 'without exceptions'] as $how) {
			yield "so is one after an error has ended the transaction, connected $how" => [
				'mysql', "connect: $how", 'begin', 'WRITE', 'CREATE TABLE writes (id INT) => fails', 'successor',
				'WRITE => rejected', 'committed => 1',
			];
		}
		yield 'so is one after an error in a row set that nobody has read' => [
			'mysql', 'begin', 'WRITE', 'query: SELECT 1; CREATE TABLE writes (id INT) => 1', 'successor',
			'WRITE => rejected', 'committed => 1',
		];
		yield 'so is one after such an error in a procedure' => [
			'mysql', 'create the schema east',
			"other: CREATE PROCEDURE east.late() BEGIN SELECT 1; ROLLBACK; SIGNAL SQLSTATE '40001'; END",
			'begin', 'WRITE', 'query: CALL east.late() => 1', 'successor', 'WRITE => rejected', 'committed => 0',
		];
		yield 'the write after such row sets can still ask how many rows they have changed' => [
			'mysql', 'begin', 'query: SELECT 1; WRITE => 1', 'UPDATE writes SET value = 5 + ROW_COUNT() WHERE id = 1',
			'commit', 'committed => 6',
		];
		// A framework does this after a deadlock. Nobody would commit a transaction that stayed open.
		$rollsBackInVain = [
			'begin', 'SAVEPOINT a', 'CREATE TABLE writes (id INT) => fails', 'ROLLBACK TO a => fails', 'WRITE',
			'committed => 1',
		];
		yield 'a write commits after a rollback to a savepoint that an error has ended' => [
			'mysql', ...$rollsBackInVain,
		];
		yield 'it also does if the commit of the previous job was rejected' => [
			'mysql', 'begin', 'WRITE', 'successor', 'commit => rejected', 'rollBack', 'next job', ...$rollsBackInVain,
		];
		yield 'or if the transaction then began with SQL' => [
			'mysql', 'begin', 'WRITE', 'successor', 'commit => rejected', 'rollBack', 'next job',
			'BEGIN', ...array_slice($rollsBackInVain, 1),
		];
		yield 'a claim after an unseen end of the transaction does not pass for a locked row' => [
			'mysql', 'caller: begin', 'pdo: CREATE TABLE writes (id INT) => fails', 'WRITE => ended', 'committed => 0',
		];
		yield 'a temporary table neither commits nor keeps the successor out' => [
			'mysql', 'begin', 'WRITE', 'CREATE TEMPORARY TABLE extra (id INT)', 'successor', 'commit => rejected',
			'committed => 0',
		];

		foreach (['connect: without autocommit', 'pdo: SET autocommit = 0'] as $setting) {
			yield "after $setting, a write waits for the job's commit" => [
				'mysql', $setting, 'WRITE', 'ROLLBACK', 'WRITE', 'committed => 0', 'COMMIT', 'committed => 1',
			];
		}
		// Like a deadlock, these end the transaction that has claimed, and the next statement begins another.
		foreach (['pdo: ROLLBACK' => 1, 'pdo: COMMIT' => 2] as $end => $count) {
			yield "without autocommit, a job claims again after $end" => [
				'mysql', 'connect: without autocommit', 'predecessor', 'WRITE', $end, 'successor',
				'WRITE => rejected', 'COMMIT', "committed => $count",
			];
			yield "a healthy job then goes on after $end" => [
				'mysql', 'connect: without autocommit', 'predecessor', 'WRITE', $end, 'WRITE', 'COMMIT',
				'committed => ' . ($count + 1), 'job ends',
			];
		}
		foreach (['INSERT INTO queue VALUES (1)', 'caller: INSERT INTO writes VALUES (3, 0)'] as $unfenced) {
			yield "it also claims again if $unfenced has begun the next transaction" => [
				'mysql', 'other: CREATE TABLE queue (id INT)', 'connect: without autocommit', 'predecessor', 'WRITE',
				'pdo: ROLLBACK', $unfenced, 'successor', 'WRITE => rejected', 'COMMIT', 'committed => 1',
			];
		}
		yield 'it also claims again if an unfenced savepoint has begun the next transaction' => [
			'sqlite', 'caller: BEGIN', 'INSERT OR ROLLBACK INTO writes VALUES (1, 0) => fails', 'successor',
			'caller: SAVEPOINT a', 'WRITE => rejected', 'caller: COMMIT', 'committed => 0',
		];
		yield 'without autocommit, a script that we have rolled back does not get the next job rejected' => [
			'mysql', 'connect: without autocommit', 'UPDATE writes SET value = ~0 + id; COMMIT => fails', 'ROLLBACK',
			'next job', 'WRITE', 'commit', 'committed => 1',
		];
		yield 'without autocommit, a script that selects its database is checked' => [
			'mysql', 'pdo: SET autocommit = 0', 'read', 'COMMIT', 'successor', 'USE redislock; WRITE',
			'COMMIT => rejected', 'committed => 0',
		];
		yield 'a write is checked if autocommit has been turned on again' => [
			'mysql', 'connect: without autocommit', 'read', 'COMMIT', 'pdo: SET autocommit = 1', 'read', 'successor',
			'WRITE => rejected', 'committed => 0',
		];
		yield 'a job works without multi-statements' => [
			'mysql', 'connect: without multi-statements', 'WRITE', 'successor', 'WRITE => rejected', 'committed => 1',
		];
		foreach (['WRITE', 'INSERT INTO writes VALUES (1, 0) => fails', 'successor'] as $step) {
			yield "the server does not end an idle worker early after $step" => [
				'mysql', 'pdo: SET wait_timeout = 1234', 'read', $step,
				$step === 'successor' ? 'WRITE => rejected' : 'read', 'query: SELECT @@wait_timeout => 1234',
			];
		}

		yield 'a mode that the fence would silently end is refused' => [
			'mysql', 'LOCK TABLES writes READ => refused', 'SET autocommit = 0 => refused', 'begin', 'WRITE',
			'caller: SET autocommit = 0', 'commit', 'committed => 1',
		];
		yield 'ROW_COUNT() is refused where it would describe the check' => [
			'mysql', 'WRITE', 'query: SELECT ROW_COUNT() => refused', 'WRITE', 'WRITE',
			'begin', 'WRITE', 'query: SELECT ROW_COUNT() => 1', 'commit', 'committed => 4',
		];
		yield 'FOUND_ROWS() in a write describes the job\'s own query' => [
			'mysql', 'query: SELECT SQL_CALC_FOUND_ROWS id FROM writes ORDER BY id LIMIT 1 => 1',
			'UPDATE writes SET value = FOUND_ROWS() WHERE id = 1', 'committed => 2',
		];
		yield 'a write that leaves unread results needs a transaction' => [
			'mysql', 'query: WRITE; WRITE => refused', 'DELETE FROM writes WHERE id = 2 RETURNING id => refused',
			'WRITE; WRITE', 'query: WRITE', 'query: SELECT 1; SET @a = 2 => 1',
			'begin', 'query: WRITE; WRITE', 'commit', 'committed => 5',
		];
		yield 'so does one that streams its rows' => [
			'mysql', 'connect: without buffering', 'query: DELETE FROM writes WHERE id = 2 RETURNING id => refused',
			'isUnbuffered => yes', 'query: WRITE', 'committed => 1',
		];
		yield 'a job can catch an ordinary error of an unbuffered connection' => [
			'mysql', 'connect: without buffering', 'INSERT INTO writes VALUES (1, 0) => fails', 'WRITE',
			'committed => 1',
		];
		yield 'one that buffers them does not' => [
			'mysql', 'isUnbuffered => no', 'query: DELETE FROM writes WHERE id = 9 /*M! RETURNING id */',
		];
		yield 'other databases have none of these limits' => [
			'pgsql sqlite', 'DELETE FROM writes WHERE id = 2 RETURNING id', 'query: WRITE RETURNING value => 1',
			'committed => 1', 'isUnbuffered => no',
		];

		yield 'a script that fails commits nothing' => [
			self::ALL, 'WRITE; INSERT INTO writes VALUES (2, 0) => fails', 'committed => 0',
		];
		yield 'an overflow in a script with a result does not roll back the writes before it' => [
			'mysql', 'begin', 'WRITE', 'query: SELECT ~0 + 1; COMMIT => fails', 'COMMIT', 'committed => 1',
		];
		$settings = ['mysql' => 'SET sql_log_bin = 0', 'sqlite' => 'PRAGMA foreign_keys = ON'];
		foreach ($settings as $driver => $setting) {
			yield "a stale script with $setting is rejected before it starts" => [
				$driver, 'read', 'successor', "$setting; WRITE => rejected", 'committed => 0',
			];
		}
		foreach (['again', 'without exceptions'] as $how) {
			yield "a stale script with a COMMIT is rolled back, connected $how" => [
				self::SERVERS, "connect: $how", 'begin', 'successor', 'WRITE; COMMIT => rejected', 'committed => 0',
			];
		}
		yield 'a script does not commit the stale writes before it' => [
			self::ALL, 'read', 'successor', 'BEGIN', 'WRITE', 'caller: SAVEPOINT a; COMMIT => rejected',
			'committed => 0',
		];
		yield 'the caller\'s script commits the writes of a holder' => [
			self::ALL, 'BEGIN', 'WRITE', 'caller: WRITE; COMMIT', 'committed => 2',
		];
		yield 'the check is not stored in a procedure' => [
			'mysql', 'create the schema east', 'CREATE PROCEDURE east.work() IF 1 THEN WRITE; END IF', 'next job',
			'CALL east.work()', 'committed => 1',
		];
		$literals = [
			'NO_BACKSLASH_ESCAPES' => "SET sql_mode = ''; INSERT INTO extra VALUES ('a\\'; COMMIT; b')",
			'ANSI_QUOTES' => "DO (SELECT 1 AS \"a\\\"); INSERT INTO extra VALUES ('a\"; COMMIT; b')",
		];
		foreach ($literals as $mode => $script) {
			yield "the check is not put into a literal under $mode" => [
				'mysql', 'other: CREATE TABLE extra (note TEXT)', "pdo: SET sql_mode = '$mode'", $script,
				'query: SELECT SUBSTRING(note, 3) FROM extra => ; COMMIT; b',
			];
		}
		yield 'a quote does not hide a stale write behind one to the queue' => [
			'mysql', 'other: CREATE TABLE queue (id INT)', "pdo: SET sql_mode = 'ANSI_QUOTES'", 'read', 'successor',
			'INSERT INTO queue SELECT 1 AS "a\"; WRITE -- " => rejected', 'committed => 0',
		];
	}
}
