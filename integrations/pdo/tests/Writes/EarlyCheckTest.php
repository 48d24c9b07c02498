<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use RedisLock\Pdo\Tests\Support\StoryTestCase;

/** A switch of the schema, or to READ ONLY, would keep the commit from checking the writes before it. */
final class EarlyCheckTest extends StoryTestCase
{
	protected static function stories(): iterable
	{
		$east = 'create the schema east';
		yield 'a holder writes in both schemas' => [
			self::SERVERS, $east, 'WRITE', 'SWITCH', 'WRITE', 'committed => 2',
		];
		yield 'a job can switch away from a schema without a fence table' => [
			self::SERVERS, $east, 'other: DROP TABLE redislock_fences', 'SWITCH', 'WRITE', 'committed => 1',
		];
		yield 'the new schema has its own successors' => [
			self::SERVERS, $east, 'successor in east', 'WRITE', 'SWITCH', 'WRITE => rejected', 'committed => 1',
		];
		yield 'so has the new schema of a caller\'s transaction' => [
			self::SERVERS, $east, 'successor in east', 'caller: begin', 'WRITE', 'SWITCH', 'WRITE => rejected',
		];
		yield 'a job claims again after a script has switched' => [
			self::SERVERS, $east, 'SWITCH; WRITE', 'WRITE', 'committed => 2',
		];
		yield 'such a script is checked in the previous schema' => [
			self::SERVERS, $east, 'read', 'successor', 'SWITCH; WRITE => rejected', 'committed => 0',
		];
		yield 'a claim is not missed in a schema that never had it' => [
			'pgsql', $east, 'read', 'next job', 'pdo: SWITCH', 'read', 'SET search_path = DEFAULT', 'WRITE',
			'committed => 1',
		];

		$switches = [
			'a switch' => [self::SERVERS, 'SWITCH'],
			'set_config()' => ['pgsql', "SELECT set_config('search_path', 'east', true)"],
			'a role' => ['mysql', 'SET ROLE NONE'],
			'READ ONLY' => ['pgsql', 'SET transaction_read_only = on'],
		];
		foreach ($switches as $title => [$drivers, $switch]) {
			yield "a holder commits after $title, and its successor waits" => [
				$drivers, $east, 'begin', 'WRITE', $switch, 'successor => waits', 'commit', 'committed => 1',
			];
			yield "a stale job is rejected at $title, and at its commit" => [
				$drivers, $east, 'begin', 'WRITE', 'successor', "$switch => rejected", 'commit => rejected',
				'committed => 0',
			];
			yield "a holder commits after a script with $title" => [
				$drivers, $east, 'begin', "WRITE; $switch", 'successor => waits', 'commit', 'committed => 1',
			];
			yield "a stale script with $title is rejected" => [
				$drivers, $east, 'begin', 'successor', "WRITE; $switch => rejected", 'commit => rejected',
				'committed => 0',
			];
		}
		foreach (['SWITCH', 'SET TRANSACTION READ ONLY'] as $switch) {
			foreach (['ROLLBACK TO a', 'caller: ROLLBACK TO a'] as $rollBack) {
				yield "the commit is checked after $rollBack has undone $switch" => [
					'pgsql', $east, 'begin', 'WRITE', 'SAVEPOINT a', $switch, $rollBack, 'successor',
					'commit => rejected', 'committed => 0',
				];
			}
		}
		yield 'a holder commits after a rollback that leaves it read-only' => [
			'pgsql', 'begin', 'WRITE', 'SET TRANSACTION READ ONLY', 'SAVEPOINT a', 'ROLLBACK TO a', 'commit',
			'committed => 1',
		];
		yield 'writes after an early check are checked in the new schema' => [
			self::SERVERS, $east, 'begin', 'WRITE', 'SWITCH', 'WRITE', 'successor in east => waits', 'commit',
			'committed => 2',
		];
		yield 'a script can choose the isolation level before it switches and writes' => [
			'pgsql', 'begin', 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET search_path = public; WRITE',
			'commit', 'committed => 1',
		];
		yield 'a second connection in another schema makes its own claim' => [
			self::SERVERS, $east, 'second connection: pdo: SWITCH', 'begin', 'WRITE', 'checkEarly',
			'second connection: read', 'commit', 'second connection: WRITE', 'committed => 2',
		];
		yield 'so does one whose neighbor has left the schema of its early check' => [
			self::SERVERS, $east, 'second connection: pdo: SWITCH', 'begin', 'WRITE', 'SWITCH',
			'second connection: read', 'commit', 'second connection: WRITE', 'committed => 2',
		];
		yield 'a second connection does not wait for that early check' => [
			self::SERVERS, $east, 'begin', 'WRITE', 'SWITCH', 'second connection: read', 'commit',
			'second connection: WRITE', 'committed => 2',
		];
		yield 'nor for a claim in the new schema' => [
			self::SERVERS, $east, 'second connection: pdo: SWITCH', 'begin', 'WRITE', 'SWITCH', 'WRITE',
			'second connection: read => refused',
		];
		foreach (['pgsql' => 'SET search_path = public', 'mysql' => 'USE redislock'] as $driver => $return) {
			yield 'nor for a claim after a return to the previous schema' => [
				$driver, $east, 'begin', 'WRITE', 'SWITCH', $return, 'WRITE',
				'second connection: UPDATE writes SET value = 1 WHERE id = 2 => refused', 'commit', 'committed => 2',
			];
		}
		yield 'a second connection learns of a successor after an early check has ended' => [
			self::SERVERS, 'begin', 'WRITE', 'checkEarly', 'pdo: COMMIT', 'successor',
			'second connection: read => rejected',
		];
		yield 'a second connection in a transaction does not wait for an early check' => [
			self::SERVERS, 'begin', 'WRITE', 'checkEarly', 'second connection: caller: begin',
			'second connection: read', 'commit', 'committed => 1',
		];
		yield 'a job can switch before its first claim in a caller\'s transaction' => [
			self::SERVERS, $east, 'caller: begin', 'SWITCH', 'WRITE', 'caller: commit', 'committed => 1',
		];
		yield 'a script can become read-only before its own commit' => [
			'pgsql', "BEGIN; WRITE; SELECT set_config('transaction_read_only', 'on', true); COMMIT", 'committed => 1',
		];
		yield 'a job keeps its claim if a script also takes a role that cannot claim' => [
			'pgsql', 'other: GRANT ALL ON writes TO pg_monitor', 'SET search_path = public; SET ROLE pg_monitor; WRITE',
			'WRITE', 'committed => 2',
		];
		yield 'the release of a savepoint does not keep the successor out' => [
			self::SERVERS, 'begin', 'WRITE', 'SAVEPOINT a', 'RELEASE SAVEPOINT a', 'successor', 'commit => rejected',
		];
		yield 'a claim in the new schema is not missed in the previous one after a reconnect' => [
			self::SERVERS, $east, 'read', 'SWITCH', 'next job', 'read', 'connect: again', 'WRITE', 'committed => 1',
		];
		yield 'a stale job learns of its rejection under a role that it took unseen' => [
			'pgsql', 'other: GRANT ALL ON writes TO pg_monitor', 'read', 'pdo: SET ROLE pg_monitor', 'begin', 'WRITE',
			'successor', 'commit => rejected', 'job ends => rejected',
		];
		yield 'a claim on a second connection does not take its snapshot after that check' => [
			'mysql', $east, 'second connection: pdo: SWITCH', 'begin', 'WRITE', 'SWITCH',
			'second connection: caller: begin', 'second connection: SET @a = 1', 'commit',
			'second connection: query: SELECT value FROM redislock.writes WHERE id = 1 => 1',
		];
		yield 'a job that has taken a role can choose the isolation level of a read-only transaction' => [
			'pgsql', 'SET ROLE pg_monitor', 'begin', 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY',
			'read', 'commit',
		];
		yield 'a job claims before its session becomes read-only' => [
			'pgsql', 'SET default_transaction_read_only = on', 'read', 'predecessor => rejected',
		];
		yield 'a caller can commit in a schema without a fence table' => [
			self::SERVERS, $east, 'other: DROP TABLE east.redislock_fences', 'caller: begin', 'WRITE', 'SWITCH',
			'caller: commit', 'committed => 1',
		];
		yield 'a script can end a read-only transaction' => ['pgsql', 'BEGIN READ ONLY', 'SELECT 1; ROLLBACK'];
	}
}
