<?php
/* The table of redislock/pdo in each database. It is used as it is, without a migration. */
declare(strict_types=1);

use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Schema;
use RedisLock\Pdo\StaleFenceException;

function databases(): Generator
{
	yield 'SQLite' => new PDO('sqlite:' . getenv('REDISLOCK_DATABASE_FOLDER') . '/fences.sqlite');
	yield 'PostgreSQL' => new PDO(getenv('REDISLOCK_PGSQL_DSN'));
	yield 'MariaDB' => new PDO(getenv('REDISLOCK_MYSQL_DSN'));
}

function fences(): array
{
	return ['account:7' => 10, 'Account:7' => 20, "bytes\0\xff" => 30, str_repeat('ü', 512) => 2 ** 53 - 2];
}

function commit_with(PDO $pdo, string $resource, int $fence): bool
{
	$pdo->beginTransaction();
	try {
		(new FenceGuard($pdo))->check($resource, $fence);
		return $pdo->commit();
	} catch (StaleFenceException) {
		if ($pdo->inTransaction()) {
			$pdo->rollBack();
		}
		return false;
	}
}

function write(): void
{
	foreach (databases() as $database => $pdo) {
		$pdo->exec('DROP TABLE IF EXISTS ' . FenceGuard::DEFAULT_TABLE);
		Schema::create($pdo);
		foreach (fences() as $resource => $fence) {
			check(commit_with($pdo, $resource, $fence), "$database stores $fence");
		}
	}
}

function read(): void
{
	foreach (databases() as $database => $pdo) {
		foreach (fences() as $resource => $fence) {
			$accepted = array_map(fn ($offset) => commit_with($pdo, $resource, $fence + $offset), [-1, 0, 1, 0]);
			same([false, true, true, false], $accepted, "$database continues from $fence");
		}
	}
}
