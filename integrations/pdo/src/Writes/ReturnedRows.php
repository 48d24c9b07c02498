<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use RedisLock\Pdo\CannotFenceException;

/**
 * SQLite cannot commit while RETURNING has unread rows. So we read them, and give the caller a query that returns them
 * again. Every fetch mode then works as usual.
 *
 * @internal
 */
final class ReturnedRows
{
	/** @param non-empty-array<array<string, mixed>> $rows */
	public static function query(array $rows, int $columnCount): string
	{
		$columns = [];
		foreach (array_keys(reset($rows)) as $index => $name) {
			$columns[] = sprintf('column%d AS "%s"', $index + 1, str_replace('"', '""', (string) $name));
		}
		if (count($columns) !== $columnCount) {
			throw new CannotFenceException('On SQLite, each column that a fenced write returns needs its own name');
		}
		$tuple = static fn (array $row): string => '(' . implode(', ', array_map(self::literal(...), $row)) . ')';
		return sprintf('SELECT %s FROM (VALUES %s)', implode(', ', $columns), implode(', ', array_map($tuple, $rows)));
	}

	private static function literal(int|float|string|null $value): string
	{
		return match (true) {
			is_string($value) => "x'" . bin2hex($value) . "'",
			is_float($value) => is_finite($value) ? sprintf('%.17e', $value) : ($value <=> 0) . 'e999',
			default => (string) ($value ?? 'NULL'),
		};
	}
}
