<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use RedisLock\Pdo\Tests\Support\StoryTestCase;

/** What commits when a job runs inside a transaction that its caller has begun. */
final class CallersTransactionTest extends StoryTestCase
{
	protected static function stories(): iterable
	{
		yield 'the claim keeps a successor out until the commit' => [
			self::ALL, 'caller: begin', 'read', 'successor => waits', 'WRITE', 'caller: commit', 'committed => 1',
			'predecessor => rejected',
		];
		yield 'two jobs in a row can write in a transaction that SQL has begun' => [
			self::ALL, 'caller: BEGIN', 'WRITE', 'next job', 'WRITE', 'caller: COMMIT', 'committed => 2',
		];
		yield 'a second connection does not wait for the claim in such a transaction' => [
			self::ALL, 'caller: BEGIN', 'WRITE', 'second connection: WRITE => refused',
		];
		yield 'a job can begin after an error has ended the caller\'s transaction' => [
			'mysql', 'caller: begin', 'caller: CREATE TABLE writes (id INT) => fails', 'begin', 'WRITE', 'commit',
			'committed => 1',
		];
		yield 'a rejection leaves the transaction usable' => [
			self::ALL, 'successor', 'caller: begin', 'WRITE => rejected', 'WRITE => rejected', 'caller: WRITE',
			'caller: commit', 'committed => 1', 'job ends => rejected',
		];
		yield 'a fenced transaction claims' => [
			self::ALL, 'caller: begin', 'fenceTransaction', 'pdo: WRITE', 'successor => waits', 'caller: commit',
			'predecessor => rejected',
		];
		foreach (['caller: rollBack', 'caller: ROLLBACK', 'ROLLBACK', 'pdo: ROLLBACK'] as $end) {
			yield "the job claims again after $end" => [
				self::SERVERS, 'caller: begin', 'read', $end, 'WRITE', 'predecessor => rejected', 'committed => 1',
			];
		}
		foreach (['caller: commit', 'caller: COMMIT', 'caller: rollBack', 'caller: ROLLBACK'] as $end) {
			yield "the next transaction is fenced after $end" => [
				self::SERVERS, 'caller: begin', 'read', $end, 'successor', 'pdo: BEGIN', 'WRITE => rejected',
			];
		}
		yield 'the job claims again after a rollback to a savepoint' => [
			self::ALL, 'caller: begin', 'caller: SAVEPOINT a', 'read', 'caller: ROLLBACK TO a', 'WRITE',
			'caller: commit', 'predecessor => rejected', 'committed => 1',
		];
		yield 'it is rejected if a successor has claimed after that rollback' => [
			'pgsql', 'caller: begin', 'SAVEPOINT a', 'read', 'ROLLBACK TO a', 'successor', 'WRITE => rejected',
		];
		yield 'a chained commit frees the row too' => [
			self::SERVERS, 'caller: begin', 'read', 'COMMIT AND CHAIN', 'successor', 'WRITE => rejected',
		];
		yield 'a stale job can set and release savepoints, and commit for its caller' => [
			self::ALL, 'successor', 'caller: BEGIN', 'caller: WRITE', 'SAVEPOINT a', 'RELEASE SAVEPOINT a', 'COMMIT',
			'committed => 1',
		];
		yield 'a script that begins with a savepoint claims' => [
			self::ALL, 'successor', 'caller: begin', 'SAVEPOINT a; WRITE => rejected', 'caller: commit',
			'committed => 0',
		];
		// The check fails with the same two error codes.
		yield 'a script\'s own invalid number does not roll back the caller\'s writes' => [
			'pgsql', 'caller: begin', 'caller: WRITE', 'SAVEPOINT a', "SELECT CAST('x' AS INT); COMMIT => fails",
			'ROLLBACK TO a', 'caller: commit', 'committed => 1',
		];
		yield 'nor does an overflow in a script without a commit' => [
			'mysql', 'caller: begin', 'caller: WRITE', 'UPDATE writes SET value = ~0 + id; WRITE => fails',
			'caller: commit', 'committed => 1',
		];
		yield 'the rollback after a script\'s own conflict does not pass for a lost claim' => [
			'pgsql', 'caller: BEGIN ISOLATION LEVEL REPEATABLE READ', 'read', 'other: WRITE', 'WRITE; COMMIT => fails',
			'job ends',
		];
		yield 'nor does the one after its own overflow' => [
			'mysql', 'caller: begin', 'UPDATE writes SET value = ~0 + id; COMMIT => fails', 'job ends',
		];
		foreach (['begin' => 'commit', 'BEGIN' => 'COMMIT'] as $begin => $commit) {
			yield "after an unseen commit, the caller's next $begin does not inherit the locked row" => [
				self::SERVERS, 'predecessor', "caller: $begin", 'WRITE', 'pdo: COMMIT', 'successor',
				"caller: $begin", 'WRITE => rejected', "caller: $commit", 'committed => 2',
			];
		}
		yield 'a job continues on a new session after an error has made the caller disconnect' => [
			self::SERVERS, 'caller: begin', 'WRITE', 'SELECT nothing => fails', 'drop the PDO object',
			'second connection: read',
		];
		yield 'the caller can roll back an aborted transaction and reset its role in one script' => [
			'pgsql', 'caller: begin', 'caller: SELECT nothing => fails', 'caller: ROLLBACK; RESET ROLE', 'WRITE',
			'committed => 1',
		];
		yield 'a read into a variable claims' => [
			'mysql', 'successor', 'caller: begin', 'SET @value = (SELECT value FROM writes WHERE id = 1) => rejected',
		];
		yield 'the job can still choose the isolation level' => [
			'pgsql', 'caller: begin', 'SET TRANSACTION ISOLATION LEVEL REPEATABLE READ', 'WRITE', 'caller: commit',
			'committed => 1',
		];
		yield 'the job claims before the transaction becomes read-only' => [
			'pgsql', 'caller: begin', 'SET TRANSACTION READ ONLY', 'read', 'caller: commit', 'predecessor => rejected',
		];
		yield 'the claim does not take the snapshot' => [
			'mysql', 'tenant job', 'caller: begin', 'SET @a = 1', 'other: WRITE',
			'query: SELECT value FROM writes WHERE id = 1 => 1',
		];
		foreach (['next job', 'tenant job'] as $job) {
			yield "the claim of the $job does not block other locks" => [
				self::SERVERS, $job, 'caller: begin', 'WRITE', 'holder of another lock', 'caller: commit',
				'committed => 1',
			];
		}
		yield 'a second connection is refused instead of waiting forever' => [
			self::ALL, 'caller: begin', 'read', 'second connection: read => refused', 'caller: commit',
			'second connection: WRITE', 'committed => 1',
		];
		foreach (['fenceTransaction', 'inner job: read'] as $step) {
			yield "it is still refused after $step" => [
				self::SERVERS, 'caller: begin', 'read', $step, 'second connection: read => refused',
			];
		}
		yield 'it is not refused after an end that the fence has not seen' => [
			self::ALL, 'caller: BEGIN', 'read', 'pdo: COMMIT', 'second connection: WRITE', 'committed => 1',
		];
		yield 'it is not refused if it uses another fence table' => [
			self::SERVERS, 'create the schema east', 'second connection: pdo: SWITCH', 'caller: begin', 'read',
			'second connection: WRITE', 'caller: commit', 'committed => 1',
		];

		// These two rows know a newer token, although the job's own row does not.
		$causes = [
			'the floor' => ['a clean-up passes the token'],
			'a row without the prefix' => ['tenant job', 'successor without a prefix'],
			'such a row beside a known tenant' => ['tenant job', 'read', 'next job', 'successor without a prefix'],
		];
		foreach ($causes as $cause => $steps) {
			yield "$cause rejects a claim outside a transaction" => [self::ALL, ...$steps, 'read => rejected'];
			yield "$cause rejects the claim" => ['pgsql sqlite', ...$steps, 'caller: begin', 'WRITE => rejected'];
			foreach (['caller: commit', 'caller: COMMIT', 'checkEarly'] as $commit) {
				yield "$cause rejects $commit" => [
					'mysql', ...$steps, 'caller: begin', 'WRITE', "$commit => rejected", 'job ends => rejected',
					'caller: WRITE', 'committed => 1',
				];
			}
			yield "$cause rejects an implicit commit" => [
				'mysql', ...$steps, 'caller: begin', 'WRITE', 'caller: CREATE TABLE extra (id INT) => rejected',
				'committed => 0',
			];
			yield "$cause rejects a commit after a rollback to a savepoint" => [
				'mysql', ...$steps, 'caller: begin', 'WRITE', 'SAVEPOINT a', 'ROLLBACK TO a',
				'caller: COMMIT => rejected', 'committed => 0',
			];
		}
		yield 'a row without the prefix rejects later writes too' => [
			self::ALL, 'tenant job', 'WRITE', 'successor without a prefix', 'WRITE => rejected',
			'CREATE TABLE extra (id INT) => rejected', 'committed => 1',
		];
		yield 'the floor rejects an old token at once' => [
			'mysql', 'old job', 'a clean-up passes the token', 'caller: begin', 'WRITE => rejected',
		];
		yield 'that row does not reject its own token' => [
			self::ALL, 'read', 'tenant job', 'caller: begin', 'WRITE', 'caller: commit', 'committed => 1',
		];
		yield 'it rejects an early check' => [
			'pgsql', 'tenant job', 'begin', 'WRITE', 'successor without a prefix', 'SWITCH => rejected',
		];
		yield 'a connection that was dropped in a transaction does not fail a second one' => [
			self::ALL, 'caller: BEGIN', 'read', 'pdo: ROLLBACK', 'drop the PDO object', 'second connection: WRITE',
			'committed => 1',
		];
	}
}
