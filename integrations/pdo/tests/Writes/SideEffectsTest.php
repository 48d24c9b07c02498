<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PDO;
use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;
use RedisLock\Pdo\Unfenced;
use RedisLock\Pdo\Writes\Scope;

/** The fence's own statements must not lose an application's write, or make its work fail. */
final class SideEffectsTest extends TestCase
{
	use Failures;

	private const WRITE = 'UPDATE writes SET value = value + 1 WHERE id = 1';

	/** SQLite only commits such an insert when its statement is closed, and any rollback before then undoes it. */
	public function testABeginOutsideAJobKeepsAnUnfinishedInsert(): void
	{
		$server = Server::fresh('sqlite');
		$pdo = $server->connect();
		$fenced = (new Job($pdo, 5))->fenced;
		$insert = $pdo->query('INSERT INTO writes VALUES (3, 1) RETURNING id');
		$insert->fetchColumn();
		$fenced->begin($pdo->beginTransaction(...));
		$insert->closeCursor();
		$fenced->commit($pdo->commit(...));
		$this->assertSame(1, self::sum($server));
	}

	#[TestWith([null])]
	#[TestWith(['tenant:'])]
	public function testSerializableJobsWithDifferentLocksBothCommit(?string $tenant): void
	{
		$server = Server::fresh('pgsql');
		$jobs = [3 => new Job($server->connect(), 5), 4 => new Job($server->connect(), 5)];
		foreach ($jobs as $id => $job) {
			(new FenceGuard($job->pdo))->claim("lock $id", 4);
		}
		// The planner now knows that the table is small, so a query would read all of it.
		$server->connect()->exec('ANALYZE redislock_fences');
		foreach ($jobs as $id => $job) {
			$job->pdo->exec('BEGIN ISOLATION LEVEL SERIALIZABLE');
			self::writeUnder(new Claim("lock $id", 5, tenant: $tenant), $job, "INSERT INTO writes VALUES ($id, 1)");
		}
		foreach ($jobs as $job) {
			$job->fenced->commit($job->pdo->commit(...));
		}
		$this->assertSame(2, self::sum($server));
	}

	#[TestWith([], 'mysql')]
	public function testALongTenantJobDoesNotBlockTheCleanUp(): void
	{
		$server = Server::fresh('mysql');
		$job = new Job($server->connect(), 5);
		$fence = (time() - 7200) * 1_000_000;
		self::writeUnder(new Claim('a', $fence - 1, 'tenant:'), $job, self::WRITE);
		$job->pdo->beginTransaction();
		try {
			self::writeUnder(new Claim('a', $fence, 'tenant:'), $job, self::WRITE);
			$other = $server->connect();
			$other->exec('SET innodb_lock_wait_timeout = 0');
			$this->assertSame(0, (new CleanUp($other))->run());
		} finally {
			$job->pdo->rollBack();
		}
	}

	#[TestWith([false], 'ordinary')]
	#[TestWith([true], 'persistent')]
	public function testWritesCommitOnASubclassThatCountsItsTransactions(bool $isPersistent): void
	{
		$server = Server::fresh('sqlite');
		$pdo = new class ($server->dsn, options: [PDO::ATTR_PERSISTENT => $isPersistent]) extends PDO {
			private int $depth = 0;

			public function beginTransaction(): bool
			{
				return $this->depth++ !== 0 || parent::beginTransaction();
			}

			public function commit(): bool
			{
				return --$this->depth !== 0 || parent::commit();
			}

			public function rollBack(): bool
			{
				return --$this->depth !== 0 || parent::rollBack();
			}
		};
		$job = new Job($pdo, 5);
		$job->run(self::WRITE);
		$this->assertSame(1, self::sum($server));

		$this->assertFails(PDOException::class, 'UNIQUE', fn () => $job->run('INSERT INTO writes VALUES (1, 0)'));
		$successor = new Job($pdo, 6);
		$successor->transaction(self::WRITE);
		// The first is rejected at its check, and the second at its claim.
		foreach ([$job, new Job($pdo, 4)] as $stale) {
			$this->assertFails(StaleFenceException::class, 'stale', fn () => $stale->run(self::WRITE));
		}
		$successor->transaction(self::WRITE);
		$this->assertSame([3, false], [self::sum($server), $pdo->inTransaction()]);
	}

	/** A program without exceptions would roll back good work. */
	public function testAStatementThatSucceedsLeavesNoErrorCode(): void
	{
		$server = Server::fresh('sqlite');
		$job = new Job($server->connect([PDO::ATTR_ERRMODE => PDO::ERRMODE_SILENT]), 5);
		foreach (['BEGIN', 'SAVEPOINT a', self::WRITE, 'RELEASE a', 'COMMIT'] as $sql) {
			$job->run($sql);
			$this->assertSame('00000', $job->pdo->errorCode(), $sql);
		}
		$this->assertSame(1, self::sum($server));
	}

	#[TestWith([], 'mysql')]
	public function testAProcedureCanCommitAndReturnRowsWithoutExceptions(): void
	{
		$server = Server::fresh('mysql');
		$server->connect()->exec('CREATE PROCEDURE book() BEGIN ' . self::WRITE . '; COMMIT; SELECT 7; END');
		$job = new Job($server->connect([
			PDO::ATTR_ERRMODE => PDO::ERRMODE_SILENT,
			PDO::ATTR_AUTOCOMMIT => false,
			PDO::ATTR_EMULATE_PREPARES => false,
		]), 5);
		$sql = 'CALL book()';
		$call = fn () => $job->fenced->statement($sql, fn () => $job->pdo->query($sql), fn ($rows) => $rows);
		try {
			$this->assertSame([7, 1], [$job->underFence($call)->fetchColumn(), self::sum($server)]);
		} finally {
			$server->connect()->exec('DROP PROCEDURE book');
		}
	}

	/** A retry would repeat a write that had run before its error. Only a PHP that can stream has to parse it. */
	public function testAnUnfencedWriteThatIsTooLargeToParseSucceedsOrIsNotSent(): void
	{
		$server = Server::fresh('pgsql');
		$job = new Job($server->connect(), 5);
		$sql = self::WRITE . " AND '' <> E'" . str_repeat('a\n', 1_500_000) . "'";
		$write = fn () => Unfenced::run(fn () => $job->fenced->statement($sql, fn () => $job->pdo->exec($sql)));
		if (PHP_VERSION_ID < 80500) {
			$this->assertSame([1, 1], [$job->underFence($write), self::sum($server)]);
		} else {
			$this->assertFails(CannotFenceException::class, 'too large', fn () => $job->underFence($write));
			$this->assertSame(0, self::sum($server));
		}
	}

	private static function writeUnder(Claim $claim, Job $job, string $sql): void
	{
		$write = static fn () => $job->fenced->statement($sql, static fn () => $job->pdo->exec($sql));
		Scope::open([$claim], ['main'])->run($write, static fn () => false);
	}

	private static function sum(Server $server): int
	{
		return (int) $server->connect()->query('SELECT SUM(value) FROM writes')->fetchColumn();
	}
}
