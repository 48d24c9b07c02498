<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Dialect;

/**
 * Says whose fencing token a lock's row holds, because tenants with their own Redis key prefixes can hold locks of the
 * same name at once. The tag is part of the column "checks". This is stored data.
 *
 * From its lowest bit up, that column has 16 bits that are zero, 24 bits of the prefix's hash, and a count of 22 bits.
 * A holder without a tag, such as FenceGuard, adds 1 to the column. That voids the tag, so its token concerns all
 * tenants.
 *
 * @internal
 */
final class TenantTag
{
	/** Stands for a holder without a tag. */
	public const NONE = 0;

	/** Begins the key of each tenant's row. */
	public const ROW_PREFIX = '}:redislock:tenant:';

	private const VOID = (1 << 16) - 1;

	private const MASK = (1 << 40) - 1;

	private const ALL = (1 << 62) - 1;

	/** An expression for the tag of a row. */
	public const OF_ROW = '(CASE WHEN checks & ' . self::VOID . ' = 0 THEN checks & ' . self::MASK . ' ELSE 0 END)';

	/** Two prefixes with the same hash only reject each other, as holders of one lock do. */
	public static function of(string $keyPrefix): int
	{
		return (crc32($keyPrefix) % 0xFFFFFF + 1) << 16;
	}

	public static function in(int $checks): int
	{
		return ($checks & self::VOID) === 0 ? $checks & self::MASK : self::NONE;
	}

	/** A condition for a column: whether it has this tag, which is not NONE. */
	public static function isIn(string $column, int $tag): string
	{
		return "$column & " . self::MASK . " = $tag";
	}

	/** The key of the row that keeps a tenant's token once the lock's row has another tenant's, without the tag. */
	public static function rowsOf(string $resource): string
	{
		return self::ROW_PREFIX . hash('sha256', $resource) . ':';
	}

	/** @return list<string> the rows that decide about a holder meanwhile. The floor stands for deleted ones */
	public static function ownRows(string $resource, int $tag): array
	{
		$rows = self::rowsOf($resource);
		return ['', $rows . self::NONE, $rows . $tag];
	}

	/**
	 * An expression for the column with its count increased.
	 *
	 * @param int|null $tag null: it stays as it is
	 */
	public static function counted(string $column, ?int $tag = null): string
	{
		$counted = "($column + " . (self::MASK + 1) . ') & ';
		return $tag === null ? $counted . self::ALL : "($counted" . (self::ALL - self::MASK) . ") + $tag";
	}
}
