<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Table;

use PDO;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Pdo\CleanUp;
use RedisLock\Pdo\Tests\Support\Server;

/** More old ids than one batch holds. */
final class LargeCleanUpTest extends TestCase
{
	private const ROWS = 100_000;

	private const OLD = 10_050;

	#[TestWith(['pgsql'])]
	#[TestWith(['mysql'])]
	public function testItReadsTheTableTwice(string $driver): void
	{
		$pdo = $this->fill($driver);
		$before = $this->rowsRead($pdo, $driver);
		$this->assertSame(self::OLD, (new CleanUp($pdo))->keepDays(62));
		$passes = ($this->rowsRead($pdo, $driver) - $before - self::OLD) / self::ROWS;
		$this->assertEqualsWithDelta(2, $passes, 0.15);
	}

	public function testTheLimitCountsAcrossBatches(): void
	{
		$cleanUp = new CleanUp($pdo = $this->fill('sqlite'));
		$this->assertSame([10_020, 30], [$cleanUp->run(limit: 10_020), $cleanUp->run(limit: PHP_INT_MAX)]);
		$left = $pdo->query('SELECT COUNT(*) - 1 FROM redislock_fences')->fetchColumn();
		$this->assertSame(self::ROWS - self::OLD, $left);
	}

	private function fill(string $driver): PDO
	{
		$pdo = Server::fresh($driver)->connect();
		[$rows, $old, $now] = [self::ROWS, self::OLD, time() * 1_000_000];
		$insert = 'INSERT INTO redislock_fences SELECT';
		$age = 63 * 86400 * 1_000_000;
		$fence = "$now - CASE WHEN seq <= $old THEN $age ELSE 0 END";
		$pdo->exec(match ($driver) {
			// The statistics know of no old row, as on the day on which the first ids become old. The old ones
			// lie in the first half, or the last batch would be so near the end that any plan reads little.
			'pgsql' => "ALTER TABLE redislock_fences SET (autovacuum_enabled = off);
				$insert sha256(int4send(seq)), $now, seq FROM generate_series(1, $rows) AS seq;
				ANALYZE redislock_fences;
				UPDATE redislock_fences SET fence = fence - $age WHERE checks IN (SELECT checks FROM redislock_fences
					WHERE checks > 0 AND resource < decode('80', 'hex') ORDER BY checks LIMIT $old);
				SET max_parallel_workers_per_gather = 0",
			'mysql' => "$insert UNHEX(SHA2(seq, 256)) AS id, $fence, seq FROM (
				WITH RECURSIVE digits (n) AS (SELECT 0 UNION ALL SELECT n + 1 FROM digits WHERE n < 999)
				SELECT a.n * 1000 + b.n + 1 AS seq FROM digits a, digits b
				WHERE a.n < $rows / 1000) numbers ORDER BY id",
			'sqlite' => "PRAGMA synchronous = OFF;
				WITH RECURSIVE numbers (seq) AS (SELECT 1 UNION ALL SELECT seq + 1 FROM numbers WHERE seq < $rows)
				$insert randomblob(16), $fence, seq FROM numbers",
		});
		return $pdo;
	}

	private function rowsRead(PDO $pdo, string $driver): int
	{
		if ($driver === 'mysql') {
			return array_sum($pdo->query("SHOW STATUS LIKE 'Handler_read%next'")->fetchAll(PDO::FETCH_COLUMN, 1));
		}
		$pdo->exec('SELECT pg_stat_force_next_flush()');
		return $pdo->query("SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_user_tables
			WHERE relid = CAST('redislock_fences' AS regclass)")->fetchColumn();
	}
}
