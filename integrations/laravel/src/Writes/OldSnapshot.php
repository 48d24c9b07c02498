<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Database\MySqlConnection;
use PDO;
use PDOStatement;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Writes\Scope;

/**
 * Inside a caller's transaction, MySQL answers a plain SELECT from a snapshot that may predate the lock, and accepts a
 * write that is based on it. A locking read sees the current rows, so each SELECT under such a lock becomes one.
 *
 * @internal
 */
final class OldSnapshot
{
	/** Runs the work of an exclusive lock, whether it fences its writes or not. */
	public static function avoid(Closure $work): mixed
	{
		$connections = array_filter(DatabaseConnections::open(), self::isAffected(...));
		if ($connections === []) {
			return $work();
		}
		$names = array_map(ConnectionName::of(...), $connections);
		$pdos = array_combine($names, array_map(self::pdoOf(...), $connections));
		FencedWrites::prepare();
		$scope = Scope::open([], array_values($names));
		try {
			foreach ($connections as $db) {
				self::follow($db);
			}
			return CurrentReads::during($scope, array_filter($pdos), $work);
		} finally {
			$scope->close();
			array_map(PdoSwitch::offIfUnused(...), $connections);
		}
	}

	private static function isAffected(Connection $db): bool
	{
		$pdo = $db instanceof MySqlConnection && !Databases::isReplica($db) ? self::pdoOf($db) : null;
		return $pdo !== null && $pdo->inTransaction()
			&& $pdo->getAttribute(PDO::ATTR_STATEMENT_CLASS)[0] === PDOStatement::class;
	}

	private static function pdoOf(Connection $db): ?PDO
	{
		$pdo = $db->getRawPdo();
		return $pdo instanceof FencedPdo ? $pdo->inner : ($pdo instanceof PDO ? $pdo : null);
	}

	private static function follow(Connection $db): void
	{
		try {
			FencedWrites::follow($db);
		} catch (CannotFenceException $problem) {
			throw new CannotFenceException(
				'The lock cannot begin inside a transaction on the connection "' . ConnectionName::of($db) . '", which '
					. 'may read rows from before the lock. Acquire the lock first, and begin the transaction under it',
				0,
				$problem,
			);
		}
	}
}
