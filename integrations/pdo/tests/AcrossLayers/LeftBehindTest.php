<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\AcrossLayers;

use PDO;
use PDOStatement;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Tests\Support\Php;

/** The package must leave no lock or transaction behind, and must not disturb the rest of its process. */
final class LeftBehindTest extends TestCase
{
	/** An open transaction would keep the floor locked, and so block the first claim of every name. */
	public function testACleanUpWithoutAutocommitLeavesNoTransactionOpen(): void
	{
		$server = Server::fresh('mysql');
		$other = $server->connect();
		(new FenceGuard($other))->claim('old', (time() - 100 * 86400) * 1_000_000);
		(new FenceGuard($other))->claim('new', time() * 1_000_000);
		$pdo = $server->connect();
		$pdo->exec('SET autocommit = 0');
		foreach ([1, 0] as $deleted) {
			$this->assertSame([$deleted, false], [(new CleanUp($pdo))->run(), $pdo->inTransaction()]);
		}
		$names = $other->query('SELECT resource FROM redislock_fences ORDER BY 1')->fetchAll(PDO::FETCH_COLUMN);
		$this->assertSame(['', 'new'], $names);
	}

	/** That search reads the whole table. */
	public function testNorDoesItKeepTheFloorLockedWhileItSearchesForOldRows(): void
	{
		$server = Server::fresh('mysql');
		$other = $server->connect();
		$other->exec('SET innodb_lock_wait_timeout = 0');
		$pdo = new class ($server->dsn) extends PDO {
			public FenceGuard $other;

			public function prepare(string $query, array $options = []): PDOStatement|false
			{
				if (str_contains($query, 'ORDER BY')) {
					$this->other->claim('new', time() * 1_000_000);
				}
				return parent::prepare($query, $options);
			}
		};
		$pdo->other = new FenceGuard($other);
		$pdo->exec('SET autocommit = 0');
		(new CleanUp($pdo))->run();
		$names = $other->query('SELECT resource FROM redislock_fences ORDER BY 1')->fetchAll(PDO::FETCH_COLUMN);
		$this->assertSame(['', 'new'], $names);
	}

	/** Otherwise a holder that pauses there would block its successor. */
	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testTheFenceRowIsFreeBetweenAnyTwoCalls(string $driver): void
	{
		$server = Server::fresh($driver);
		$pdo = new class ($server->dsn, options: [PDO::ATTR_EMULATE_PREPARES => false]) extends PDO {
			public PDO $other;

			public int $looks = 0;

			public function exec(string $statement): int|false
			{
				$rows = parent::exec($statement);
				$this->other->query('SELECT fence FROM redislock_fences FOR UPDATE NOWAIT')->fetchAll();
				$this->looks++;
				return $rows;
			}
		};
		$pdo->other = $server->connect();
		(new FenceGuard($pdo->other))->claim('a', 4);
		$job = new Job($pdo, 5);
		$job->run('UPDATE writes SET value = value + 1');
		$job->transaction('UPDATE writes SET value = value + 1');

		$this->assertGreaterThan(0, $pdo->looks);
		$this->assertEmpty($pdo->getAttribute(PDO::ATTR_EMULATE_PREPARES));
		$this->assertSame(2, $pdo->other->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
	}

	/** Before PHP 8.4, PDO still reports that transaction. */
	public function testOnceWorksAfterSqlHasEndedATransactionOnSqlite(): void
	{
		$pdo = Server::fresh('sqlite')->connect();
		$pdo->beginTransaction();
		$pdo->exec('COMMIT');
		$once = static fn () => (new FenceGuard($pdo))->once('a', 5, 'id', static fn () => null);
		$this->assertSame([true, false], [$once(), $once()]);
	}

	public function testAForkedChildThatExitsDoesNotRollBackItsParent(): void
	{
		$server = Server::fresh('pgsql');
		$command = [...Php::command(), __DIR__ . '/../Support/once_forks.php', $server->dsn];
		$this->assertSame(0, proc_close(proc_open($command, [], $pipes)));
		$this->assertSame(1, $server->connect()->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
	}

	/** Otherwise a worker's handlers would begin to run in the middle of its transactions. */
	public function testAWriteDoesNotTurnAsynchronousSignalsOn(): void
	{
		$before = pcntl_async_signals(false);
		(new Job(Server::fresh('sqlite')->connect(), 5))->run('UPDATE writes SET value = 1');
		$this->assertFalse(pcntl_async_signals($before));
	}
}
