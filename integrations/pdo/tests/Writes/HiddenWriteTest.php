<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PDOException;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Failures;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;

/**
 * A write must be checked when it commits, even if its statement or the end of a transaction is hard to see.
 *
 * A harmless call such as setval() counts as a write too. A job that has lost its lock can only make it inside
 * Unfenced::run().
 */
final class HiddenWriteTest extends TestCase
{
	use Failures;

	private const WRITE = 'UPDATE writes SET value = 1 WHERE id = 1';

	#[TestWith(['pgsql', 'SELECT bump()'])]
	#[TestWith(['pgsql', 'EXECUTE prepared'])]
	#[TestWith(['mysql', 'SELECT bump()'])]
	#[TestWith(['mysql', 'DO bump()'])]
	public function testATakeoverDuringTheStatementRejectsIt(string $driver, string $sql): void
	{
		$server = Server::fresh($driver);
		$job = new Job($pdo = $server->connect(), 5);
		$pdo->exec('DROP FUNCTION IF EXISTS bump');
		$pdo->exec('CREATE FUNCTION bump() RETURNS INT ' . match ($driver) {
			'pgsql' => "LANGUAGE sql AS '" . self::WRITE . " RETURNING 1'; PREPARE prepared AS " . self::WRITE,
			'mysql' => 'BEGIN ' . self::WRITE . '; RETURN 1; END',
		});
		$run = static function () use ($server, $pdo, $sql): array {
			(new FenceGuard($server->connect()))->claim('a', 6);
			return $pdo->query($sql)->fetchAll();
		};
		$statement = static fn () => $job->underFence(static function () use ($job, $sql, $run): void {
			// A framework asks this before it prepares the statement.
			$job->fenced->wouldDiscardRows($sql);
			$job->fenced->statement($sql, $run, static fn (array $rows) => $rows);
		});
		$this->assertFails(StaleFenceException::class, '', $statement);
		$this->assertSame(0, self::committed($server));
	}

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testAScriptLeavesAWriteOpenAfterItHasCommittedTheCallersTransaction(string $driver): void
	{
		$server = Server::fresh($driver);
		$job = new Job($pdo = $server->connect(), time() * 1_000_000);
		$pdo->beginTransaction();
		$script = 'COMMIT; BEGIN; ' . self::WRITE;
		$job->underFence(static fn () => $job->fenced->statement($script, static fn () => $pdo->exec($script)));
		(new FenceGuard($server->connect()))->claim('a', $job->claim->fence + 1);
		$this->assertFails(StaleFenceException::class, '', static fn () => $job->fenced->commit($pdo->commit(...)));
		$this->assertSame(0, self::committed($server));
	}

	public function testOnMySqlAReadOnlyTransactionCommitsItsTemporaryRows(): void
	{
		$job = new Job($pdo = Server::fresh('mysql')->connect(), 5);
		$job->run('CREATE TEMPORARY TABLE report (line INT)', 'SELECT * FROM writes', 'SET TRANSACTION READ ONLY');
		$job->underFence(static fn () => $job->fenced->begin($pdo->beginTransaction(...)));
		$job->run('INSERT INTO report VALUES (1)');
		$this->assertTrue($job->underFence(static fn () => $job->fenced->commit($pdo->commit(...))));
		$this->assertFalse($pdo->inTransaction());
	}

	public function testOnMariaDbAnErrorAmongUnbufferedRowsHasEndedTheTransaction(): void
	{
		$server = Server::fresh('mysql');
		$pdo = $server->connect();
		if ($pdo->query("SHOW VARIABLES LIKE 'innodb_snapshot_isolation'")->fetchAll() === []) {
			$this->markTestSkipped('Without this setting, only a real deadlock ends the transaction');
		}
		$pdo->exec('SET innodb_snapshot_isolation = ON');
		$prefix = PHP_VERSION_ID >= 80400 ? 'Pdo\Mysql::ATTR_' : 'PDO::MYSQL_ATTR_';
		$pdo->setAttribute(constant("{$prefix}USE_BUFFERED_QUERY"), false);
		$job = new Job($pdo, 5);
		$job->underFence(static fn () => $job->fenced->begin($pdo->beginTransaction(...)));
		$job->run('SELECT * FROM writes');
		$server->connect()->exec('UPDATE writes SET value = 9 WHERE id = 2');
		$sql = 'SELECT * FROM writes ORDER BY id FOR UPDATE';
		$query = static fn () => $job->fenced->statement($sql, static fn () => $pdo->query($sql), static fn ($r) => $r);
		$result = $job->underFence($query);
		$this->assertFails(PDOException::class, '1020', static fn () => [$result->fetch(), $result->fetch()]);
		$result = null;
		(new FenceGuard($server->connect()))->claim('a', 6);
		$this->assertFails(StaleFenceException::class, '', static fn () => $job->run(self::WRITE));
		$this->assertSame(0, self::committed($server));
	}

	private static function committed(Server $server): int
	{
		return $server->connect()->query('SELECT value FROM writes WHERE id = 1')->fetchColumn();
	}
}
