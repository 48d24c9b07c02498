<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use Closure;
use Error;
use PDO;
use ReflectionMethod;

/**
 * Before PHP 8.4, PDO only knows of an SQLite transaction that it has begun itself. It does not roll any other back
 * after a fatal error, so the next request on a persistent connection would join that transaction, and never commit.
 *
 * @internal
 */
final class SqliteTransaction
{
	/**
	 * Makes PDO report a transaction while the work begins and ends one with SQL. Call it outside a transaction.
	 *
	 * @template T
	 * @param Closure(): T $work
	 * @return T
	 */
	public static function announce(RawConnection $raw, Closure $work): mixed
	{
		if (PHP_VERSION_ID >= 80400 || $raw->driver !== 'sqlite' || !self::begin($raw->pdo())) {
			return $work();
		}
		$forget = static function () use ($raw): void {
			if (!$raw->isClosed() && self::call($raw->pdo(), 'inTransaction')) {
				// PDO has not noticed the end of the transaction either, so let it end an empty one.
				$raw->sendIfPossible(['BEGIN']);
				self::call($raw->pdo(), 'rollBack');
			}
		};
		try {
			$raw->sendIfPossible(['ROLLBACK']);
			return OnExit::guard($work, $forget);
		} finally {
			$forget();
		}
	}

	private static function begin(PDO $pdo): bool
	{
		try {
			return !self::call($pdo, 'inTransaction') && self::call($pdo, 'beginTransaction');
		} catch (Error) {
			// This subclass has no connection of its own, and forwards its calls to another object.
			return false;
		}
	}

	/** Bypasses a subclass, which may count transactions or run callbacks at their end. */
	private static function call(PDO $pdo, string $method): bool
	{
		return (new ReflectionMethod(PDO::class, $method))->invoke($pdo);
	}
}
