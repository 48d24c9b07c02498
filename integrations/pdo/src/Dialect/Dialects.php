<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Dialect;

use PDO;
use ValueError;

/**
 * Chooses the dialect for a PDO driver.
 *
 * @internal
 */
final class Dialects
{
	public static function of(PDO $pdo, string $table): Dialect
	{
		return self::named((string) $pdo->getAttribute(PDO::ATTR_DRIVER_NAME), $table);
	}

	public static function named(string $driver, string $table): Dialect
	{
		return match ($driver) {
			'pgsql' => new PostgreSql($table),
			'mysql' => new MySql($table),
			'sqlite' => new Sqlite($table),
			default => throw new ValueError(
				"Fencing does not support the PDO driver \"$driver\". Use pgsql, mysql or sqlite",
			),
		};
	}
}
