<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use RedisLock\Pdo\Tests\Support\StoryTestCase;

/** What commits when a job begins and ends its own transactions, with PDO's methods or with SQL. */
final class JobsTransactionTest extends StoryTestCase
{
	protected static function stories(): iterable
	{
		$forms = ['methods' => ['begin', 'commit', 'rollBack'], 'SQL' => ['BEGIN', 'COMMIT', 'ROLLBACK']];
		foreach ($forms as $form => [$begin, $commit, $rollBack]) {
			yield "$form, a holder commits and rolls back" => [
				self::ALL, $begin, 'WRITE', $commit, $begin, 'WRITE', $rollBack, 'WRITE', 'committed => 2', 'job ends',
			];
			yield "$form, a stale commit is rejected, and the worker goes on" => [
				self::ALL, 'read', 'successor', $begin, 'WRITE', "$commit => rejected", $rollBack,
				'job ends => rejected', 'next job', 'WRITE', 'committed => 1',
			];
			yield "$form, the next job can roll back after a rejected commit" => [
				self::ALL, 'read', 'successor', $begin, 'WRITE', "$commit => rejected",
				'next job', $begin, 'WRITE', $rollBack, 'WRITE', 'committed => 1',
			];
			yield "$form, a rollback to a savepoint after a rejected commit leaves no transaction open" => [
				self::ALL, 'read', 'successor', $begin, 'SAVEPOINT a', 'WRITE', "$commit => rejected",
				'ROLLBACK TO a => fails', 'next job', 'WRITE', 'committed => 1',
			];
			yield "$form, a full rollback can still follow it" => [
				self::ALL, 'read', 'successor', $begin, 'SAVEPOINT a', 'WRITE', "$commit => rejected",
				'ROLLBACK TO SAVEPOINT a => fails', $rollBack, 'next job', 'WRITE', 'committed => 1',
			];
			yield "$form, a transaction that only reads keeps no successor out" => [
				self::SERVERS, $begin, 'read', 'successor', $commit, 'job ends',
			];
			yield "$form, a rollback keeps the claim" => [
				self::ALL, $begin, 'read', $rollBack, 'predecessor => rejected',
			];
			yield "$form, a stale job can still use the queue's table" => [
				self::ALL, 'other: CREATE TABLE queue (id INT)', 'successor',
				$begin, 'INSERT INTO queue VALUES (1)', $commit, 'job ends',
				$begin, 'WRITE => rejected', $commit, 'committed => 0', 'job ends => rejected',
			];
			yield "$form, a rejection does not reach the next job in that transaction" => [
				self::ALL, 'successor', $begin, 'next job', 'WRITE', $commit, 'committed => 1',
			];
			yield "$form, a commit after the job's end is checked" => [
				self::SERVERS, $begin, 'WRITE', 'successor', "caller: $commit => rejected", 'committed => 0',
			];
			foreach ([$commit => 2, $rollBack => 1] as $end => $count) {
				yield "$form, a later transaction is not checked after $end" => [
					self::SERVERS, $begin, 'WRITE', $end, 'successor',
					'pdo: BEGIN', 'caller: WRITE', 'caller: COMMIT', "committed => $count",
				];
			}
			yield "$form, nor after an end that the fence has not seen" => [
				self::SERVERS, $begin, 'WRITE', 'pdo: ROLLBACK', 'successor',
				"caller: $begin", 'caller: WRITE', "caller: $commit", 'committed => 1',
			];
			yield "$form, nor after a rejection without autocommit" => [
				'mysql', 'read', 'successor', 'pdo: SET autocommit = 0', $begin, 'WRITE', "$commit => rejected",
				'pdo: BEGIN', 'caller: WRITE', 'caller: COMMIT', 'committed => 1',
			];
			yield "$form, a lost claim is rejected" => [
				self::ALL, 'read', 'a failover loses the claim', $begin, 'WRITE', "$commit => rejected",
				'committed => 0',
			];
		}

		yield 'the rollback of a prepared transaction leaves no other one open after a rejected commit' => [
			'pgsql', 'read', 'successor', 'begin', 'WRITE', 'commit => rejected', 'rollBack', 'next job',
			"ROLLBACK PREPARED 'absent' => fails", 'WRITE', 'committed => 1',
		];
		yield 'a rollback after a successful commit does not pretend to undo it' => [
			'sqlite', 'begin', 'WRITE', 'commit', 'rollBack => fails', 'ROLLBACK => fails', 'committed => 1',
		];
		yield 'nor does it begin a transaction that nobody would commit' => [
			'pgsql', 'begin', 'WRITE', 'commit', 'ROLLBACK AND CHAIN => fails', 'WRITE', 'committed => 2',
		];
		// In this mode of MariaDB, BEGIN opens a block.
		yield 'a rollback succeeds after an error has ended the transaction' => [
			'mysql', 'pdo: SET @a = 1 /*M! , sql_mode = ORACLE */', 'begin', 'CREATE TABLE writes (id INT) => fails',
			'rollBack', 'WRITE', 'committed => 1',
		];
		yield 'a failed write leaves no transaction open' => [
			self::ALL, 'INSERT INTO writes VALUES (1, 0) => fails', 'caller: WRITE', 'committed => 1',
		];
		yield 'nor does it without exceptions' => [
			self::ALL, 'connect: without exceptions', 'WRITE; INSERT INTO writes VALUES (1, 0) => fails',
			'caller: WRITE', 'committed => 1',
		];
		yield 'a rejected write leaves no transaction open' => [
			self::ALL, 'read', 'successor', 'WRITE => rejected', 'caller: WRITE', 'committed => 1',
			'job ends => rejected',
		];
		yield 'a rejected claim leaves no transaction open' => [
			self::ALL, 'successor', 'read => rejected', 'caller: WRITE', 'committed => 1', 'job ends => rejected',
		];
		yield 'a stale job cannot change the schema' => [
			self::ALL, 'read', 'successor', 'CREATE TABLE extra (id INT) => rejected',
			'other: CREATE TABLE extra (id INT)',
		];
		yield 'a write in a block is checked' => [
			'pgsql', 'BEGIN', 'DO $$ BEGIN WRITE; END $$', 'successor', 'COMMIT => rejected', 'committed => 0',
		];
		yield 'a savepoint that is the whole transaction is checked' => [
			'sqlite', 'read', 'successor', 'SAVEPOINT a', 'WRITE', 'RELEASE a => rejected', 'committed => 0',
		];
		yield 'such a savepoint does not undo the claim' => [
			'sqlite', 'SAVEPOINT a', 'read', 'ROLLBACK', 'predecessor => rejected',
		];
		yield 'PDO can begin again after an error has ended its transaction' => [
			'sqlite', 'begin', 'WRITE', 'INSERT OR ROLLBACK INTO writes VALUES (1, 0) => fails',
			PHP_VERSION_ID < 80400 ? 'rollBack' : 'rollBack => fails', 'begin', 'WRITE', 'commit', 'committed => 1',
		];

		yield 'an early check rejects a stale job' => [
			self::SERVERS, 'begin', 'WRITE', 'successor', 'checkEarly => rejected', 'rollBack', 'caller: WRITE',
			'committed => 1', 'job ends => rejected',
		];
		yield 'an early check keeps the successor out' => [
			self::SERVERS, 'begin', 'WRITE', 'checkEarly', 'successor => waits', 'commit', 'committed => 1',
		];
		yield 'a script can roll back a read-only transaction and reset the session' => [
			'pgsql', 'BEGIN READ ONLY', 'ROLLBACK; RESET ALL', 'WRITE', 'committed => 1',
		];
		yield 'a block that makes the transaction read-only does not spare it the check' => [
			'pgsql', 'begin', 'WRITE', 'SAVEPOINT a', 'SET TRANSACTION READ ONLY', 'ROLLBACK TO a',
			'DO $$ BEGIN SET TRANSACTION READ ONLY; END $$', 'successor', 'commit => fails', 'committed => 0',
		];
		yield 'a lost claim is rejected after a script that was checked first' => [
			'pgsql', 'WRITE; SET LOCAL transaction_read_only = on', 'a failover loses the claim', 'WRITE => rejected',
			'committed => 1',
		];
		yield 'a commit reports lost writes if an error was swallowed after an early check' => [
			'pgsql', 'begin', 'WRITE', 'checkEarly', 'SELECT nothing => fails', 'commit => fails', 'committed => 0',
		];
		yield 'a job that retries a table lock sees the writes that it has waited for' => [
			'pgsql', 'other: BEGIN', 'other: WRITE', 'BEGIN ISOLATION LEVEL REPEATABLE READ', 'SAVEPOINT a',
			'LOCK writes NOWAIT => waits', 'ROLLBACK TO a', 'other: COMMIT', 'LOCK writes NOWAIT', 'WRITE', 'COMMIT',
			'committed => 2',
		];
		yield 'a second connection does not wait for an early check' => [
			self::SERVERS, 'begin', 'WRITE', 'checkEarly', 'second connection: read', 'commit', 'committed => 1',
		];
		yield 'a fenced transaction covers writes that the fence cannot see' => [
			self::SERVERS, 'begin', 'fenceTransaction', 'pdo: WRITE', 'successor', 'commit => rejected',
			'committed => 0',
		];
		yield 'it is checked at once if the fence will not see its commit' => [
			self::ALL, 'read', 'successor', 'pdo: BEGIN', 'fenceTransaction for an unseen commit => rejected',
			'job ends => rejected',
		];
		yield 'a statement that bypasses the fence needs a check if it may commit or hinder one' => [
			'pgsql', 'begin', 'mustCheckBefore: COMMIT => no', 'WRITE', 'mustCheckBefore: WRITE => no',
			'mustCheckBefore: COMMIT => yes', 'mustCheckBefore: SWITCH => yes',
		];

		$deferred = [
			'pgsql' => 'CREATE TABLE extra (id INT REFERENCES writes DEFERRABLE INITIALLY DEFERRED)',
			'sqlite' => 'CREATE TABLE extra (id INT REFERENCES writes DEFERRABLE INITIALLY DEFERRED);'
				. ' PRAGMA foreign_keys = ON',
		];
		foreach ($deferred as $driver => $create) {
			$start = [$driver, 'connect: without exceptions', "pdo: $create", 'begin'];
			yield "a checked commit that $driver refuses is no success" => [
				...$start, 'WRITE', 'INSERT INTO extra VALUES (9)', 'commit => fails', 'rollBack',
				'WRITE', 'committed => 1',
			];
			yield "nor is an unchecked commit that $driver refuses" => [
				...$start, 'caller: INSERT INTO extra VALUES (9)', 'commit => fails',
			];
		}
		// exec() leaves the rows of a query unread, and the connection then accepts no other statement.
		yield 'nor is a rollback that leaves the transaction open' => [
			'mysql', 'connect: without exceptions', 'begin', 'WRITE', 'pdo: SELECT 1', 'rollBack => fails',
			'other: WRITE => waits',
		];
		foreach (['commit', 'rollBack', 'COMMIT', 'ROLLBACK', 'checkEarly'] as $end) {
			$missed = ['mysql', 'begin', 'WRITE', 'leave a result unread', "$end => fails", 'closeCursor'];
			yield "a commit is still checked after a $end that has not reached the server" => [
				...$missed, 'successor', 'commit => rejected', 'committed => 0',
			];
			yield "a holder can still commit after that $end" => [...$missed, 'commit', 'committed => 1', 'job ends'];
			yield "asking for the state after that $end does not hide its error" => [
				'mysql', 'begin', 'WRITE', 'leave a result unread', "$end => fails", 'mustCheckBefore: COMMIT => yes',
			];
		}
		yield 'a commit that has lost its connection leaves nothing to check' => [
			'mysql', 'begin', 'WRITE', 'pdo: KILL CONNECTION_ID() => fails', 'commit => fails',
			'mustCheckBefore: COMMIT => no',
		];
		yield 'so does a rollback that has lost its connection' => [
			'pgsql', 'begin', 'WRITE', 'pdo: SELECT pg_terminate_backend(pg_backend_pid()) => fails',
			'rollBack => fails', 'mustCheckBefore: COMMIT => no',
		];
		yield 'a commit is still checked after a rollback that has not reached PDO' => [
			self::ALL, 'read', 'successor', 'begin', 'WRITE', 'interrupted rollBack => fails', 'commit => rejected',
			'committed => 0',
		];
		yield 'a holder can still commit after that rollback' => [
			self::ALL, 'begin', 'WRITE', 'interrupted rollBack => fails', 'commit', 'committed => 1', 'job ends',
		];
		if (PHP_VERSION_ID < 80400) {
			yield 'a commit is still checked after a rollback that PDO has refused' => [
				'sqlite', 'read', 'successor', 'BEGIN', 'WRITE', 'rollBack => fails', 'COMMIT => rejected',
				'committed => 0',
			];
		}

		yield 'a stale job that stays in its transaction does not block the successor' => [
			self::SERVERS, 'successor', 'begin', 'WRITE => rejected', 'successor',
		];
		yield 'a conflict with a successor is a rejection' => [
			'pgsql', 'BEGIN ISOLATION LEVEL REPEATABLE READ', 'WRITE', 'successor', 'COMMIT => rejected',
			'job ends => rejected',
		];
		yield 'a second begin does not pass for a transaction of its own' => [self::ALL, 'begin', 'begin => fails'];
		foreach (['the job' => '', 'the caller' => 'caller: '] as $who => $prefix) {
			yield "nor does that of $who, after an error has ended the first" => [
				'sqlite', "{$prefix}begin", "{$prefix}INSERT OR ROLLBACK INTO writes VALUES (1, 0) => fails",
				PHP_VERSION_ID < 80400 ? "{$prefix}begin => fails" : "{$prefix}begin",
			];
		}
		yield 'a rollback is real in a transaction that began unseen after a rejection' => [
			self::SERVERS, 'begin', 'WRITE', 'successor', 'commit => rejected',
			'pdo: BEGIN', 'caller: WRITE', 'caller: rollBack', 'caller: WRITE', 'committed => 1',
		];
		yield 'so is one in a transaction that began with SQL' => [
			self::ALL, 'read', 'successor', 'begin', 'WRITE', 'commit => rejected', 'BEGIN', 'WRITE', 'rollBack',
			'next job', 'WRITE', 'committed => 1',
		];
		yield 'what has committed is not reported as rejected' => [
			self::SERVERS, 'BEGIN', 'WRITE', 'pdo: COMMIT', 'successor', 'caller: COMMIT', 'job ends',
		];
		yield 'a query that creates a table is checked' => [
			'pgsql', 'read', 'successor', 'SELECT 1 INTO extra => rejected', 'other: CREATE TABLE extra (id INT)',
		];
		yield 'no other writer can make a fenced transaction fail after its first read' => [
			'sqlite', 'read', 'begin', 'fenceTransaction', 'query: SELECT value FROM writes => 0',
			'other: WRITE => waits', 'WRITE', 'commit', 'committed => 1',
		];
		yield 'an inner job is checked after the early check of the outer one' => [
			self::SERVERS, 'inner job: read', 'begin', 'WRITE', 'checkEarly', 'inner job: WRITE',
			'successor of the inner job', 'commit => rejected', 'committed => 0',
		];
		yield 'a job commits after it has left its role unseen' => [
			'pgsql', 'other: CREATE ROLE story NOINHERIT IN ROLE pg_read_all_settings, pg_read_all_stats',
			'other: GRANT ALL ON redislock_fences, writes TO pg_read_all_settings',
			'pdo: SET SESSION AUTHORIZATION story; SET ROLE pg_read_all_settings', 'begin', 'WRITE',
			'mustCheckBefore: SET ROLE pg_read_all_stats => no', 'pdo: SET ROLE pg_read_all_stats', 'commit',
			'committed => 1',
		];
	}
}
