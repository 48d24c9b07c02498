<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use Closure;
use PDO;
use RedisLock\Pdo\Dialect\Dialect;
use RedisLock\Pdo\Dialect\Seen;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\Sql\Sql;
use RedisLock\Pdo\StaleFenceException;

/**
 * Records a fencing token in a resource's row, or rejects it. The open transaction then holds that row until it ends.
 *
 * @internal
 */
final class RowCheck
{
	/** @param (Closure(): Seen)|null $raise replaces Dialect::raise() */
	public static function run(PDO $pdo, Dialect $dialect, string $resource, int $fence, ?Closure $raise = null): void
	{
		self::requireTransaction($pdo, $dialect);
		self::raise($pdo, $dialect, $resource, $fence, $raise);
		if (Sql::mayStream($pdo)) {
			// What looked like a transaction may have been a streamed result, which the check has ended.
			self::requireTransaction($pdo, $dialect);
		}
	}

	/**
	 * For a caller that has begun the transaction itself.
	 *
	 * @param (Closure(): Seen)|null $raise as for run()
	 */
	public static function raise(PDO $pdo, Dialect $dialect, string $resource, int $fence, ?Closure $raise = null): void
	{
		$key = IdRow::avoid($resource);
		$seen = $raise === null ? $dialect->raise($pdo, $key, $fence) : $raise();
		$largest = $seen->fence;
		if ($seen->isNew) {
			// Either nobody has ever asked about this resource, or its row was cleaned up. In the second case it held a
			// number below the floor.
			$floor = $dialect->floor($pdo);
			if ($floor > $fence) {
				// A caller that ignores the exception and commits must not leave a row that knows less than the floor.
				$dialect->raise($pdo, $key, $floor);
				$largest = $floor;
			}
		}
		if ($largest > $fence) {
			throw new StaleFenceException($resource, $fence, $largest);
		}
	}

	private static function requireTransaction(PDO $pdo, Dialect $dialect): void
	{
		if (!$dialect->inTransaction($pdo)) {
			throw new NotInTransactionException(
				'FenceGuard::check() needs a transaction: begin it before the check, and commit it after the write',
			);
		}
	}
}
