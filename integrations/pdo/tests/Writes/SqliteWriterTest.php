<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Writes;

use PDO;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\Tests\Support\Job;
use RedisLock\Pdo\Tests\Support\Server;

/** SQLite refuses a write at once, and does not wait, if the transaction has read before another one's commit. */
final class SqliteWriterTest extends TestCase
{
	public function testAFencedTransactionIsNotRefusedBecauseOthersWrite(): void
	{
		$server = Server::fresh('sqlite');
		$other = $server->connect([PDO::ATTR_ERRMODE => PDO::ERRMODE_SILENT]);
		$other->exec('PRAGMA busy_timeout = 0; CREATE TABLE others (id INT)');
		$pdo = new class ($server->dsn) extends PDO {
			public ?PDO $other = null;

			public function exec(string $statement): int|false
			{
				$this->other?->exec('INSERT INTO others VALUES (1)');
				return parent::exec($statement);
			}
		};
		$job = new Job($pdo, 5);
		$job->run('SELECT 1');

		$pdo->other = $other;
		$job->underFence(function () use ($job, $pdo): void {
			$job->fenced->begin($pdo->beginTransaction(...));
			$job->fenced->fenceTransaction([$job->claim], commitsHere: true);
			$job->run('UPDATE writes SET value = 7 WHERE id = 1');
			$job->fenced->commit($pdo->commit(...));
		});

		$this->assertGreaterThan(0, $other->query('SELECT count(*) FROM others')->fetchColumn());
		$this->assertEquals(7, $other->query('SELECT value FROM writes WHERE id = 1')->fetchColumn());
	}
}
