<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\AcrossLayers;

use RedisLock\Pdo\Tests\Support\StoryTestCase;

/** No write of a once() callback may commit without its ID, or the ID without those writes. */
final class OnceCallbackTest extends StoryTestCase
{
	protected static function stories(): iterable
	{
		yield 'the callback runs once, and its caller can commit' => [
			self::ALL, 'begin', ['once', 'WRITE'], 'commit', 'begin', ['once => skipped'], 'commit', 'committed => 1',
		];
		yield 'it needs a transaction' => [self::ALL, ['once => refused'], 'begin', ['once'], 'commit'];
		foreach (['commit', 'COMMIT'] as $commit) {
			yield "$commit in the callback commits nothing" => [
				self::ALL, 'BEGIN', ['once => ended', 'WRITE', "$commit => ended", 'WRITE => ended', 'read'],
				'ROLLBACK', 'committed => 0', 'begin', ['once', 'WRITE'], 'commit', 'committed => 1',
			];
		}
		foreach (['rollBack', 'ROLLBACK', 'pdo: ROLLBACK'] as $rollBack) {
			yield "a write after $rollBack is refused" => [
				self::SERVERS, 'begin', ['once => ended', $rollBack, 'WRITE => ended'], 'committed => 0',
			];
			yield "so is one in a new transaction after $rollBack and an error" => [
				'mysql', 'begin',
				['once => ended', $rollBack, 'pdo: BEGIN', 'SELECT nothing => fails', 'WRITE => ended'],
			];
		}
		yield 'so is one after a rollback past the ID' => [
			self::ALL, 'begin', 'SAVEPOINT a', ['once => ended', 'ROLLBACK TO a', 'WRITE => ended'], 'commit',
			'committed => 0',
		];
		yield 'the callback can recover with a savepoint' => [
			self::ALL, 'begin',
			['once', 'SAVEPOINT a', 'INSERT INTO writes VALUES (1, 0) => fails', 'ROLLBACK TO a', 'WRITE'],
			'commit', 'committed => 1',
		];
		yield 'a statement that may commit is refused' => [
			self::ALL, 'begin', ['once', 'WRITE; COMMIT => refused', 'WRITE'], 'rollBack', 'committed => 0',
		];
		yield 'a write on a new session is refused, and the old session does not block the retry' => [
			self::ALL, 'begin', ['once => ended', 'connect: again', 'WRITE => ended', 'rollBack => fails'],
			'begin', ['once', 'WRITE'], 'commit', 'committed => 1',
		];
		yield 'a second connection can commit' => [
			self::SERVERS, 'begin',
			['once', 'second connection: BEGIN', 'second connection: WRITE', 'second connection: COMMIT'],
			'commit', 'committed => 1',
		];
		$chain = 'pdo: SET completion_type = CHAIN';
		foreach ([['begin', 'commit'], ['begin', 'rollBack'], ['BEGIN', 'COMMIT']] as [$begin, $end]) {
			yield "$end leaves no chained transaction open" => [
				'mysql', $chain, $begin, ['once'], $end, 'caller: WRITE', 'committed => 1',
			];
		}
		yield 'the application\'s own commit still chains' => [
			'mysql', $chain, 'begin', 'WRITE', 'commit', 'WRITE', 'rollBack', 'committed => 1',
		];
		yield 'so does COMMIT AND CHAIN after once()' => [
			'pgsql', 'BEGIN', ['once'], 'COMMIT AND CHAIN', 'WRITE', 'ROLLBACK', 'committed => 0',
		];
		yield 'the callback can have a nested transaction' => [
			self::SERVERS, 'begin', ['once', 'SAVEPOINT nested', 'WRITE', 'RELEASE SAVEPOINT nested'], 'commit',
			'committed => 1',
		];
		yield 'it cannot end the nested transaction of once(), whose commit would then be the caller\'s' => [
			self::SERVERS, 'begin', 'SAVEPOINT nested', ['once => ended', 'RELEASE SAVEPOINT nested'],
		];
	}
}
