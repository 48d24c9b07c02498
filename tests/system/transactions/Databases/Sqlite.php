<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Databases;

use PDO;

final class Sqlite extends Database
{
	public function lacks(int $seed): array
	{
		return ['deadlock', 'kill', 'readOnly', 'thenReadOnly', 'asRole', 'inTenant'];
	}

	public function settings(): string
	{
		return 'PRAGMA busy_timeout';
	}

	public function insertUnlessPresent(string $table, string $values): string
	{
		return "INSERT OR IGNORE INTO $table VALUES ($values)";
	}

	protected function createSchemas(): void
	{
		$this->observer->exec('PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF');
	}

	protected function setUp(PDO $pdo): ?int
	{
		$pdo->exec('PRAGMA synchronous = OFF; PRAGMA busy_timeout = 0');
		return null;
	}

	protected function bytes(string $text): string
	{
		return "x'" . bin2hex($text) . "'";
	}
}
