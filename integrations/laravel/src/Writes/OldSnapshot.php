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
	/** @var array<int, array{Scope, array<string, PDO>}> for each running lock, the transactions that began before it */
	private static array $locks = [];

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
		self::$locks[spl_object_id($scope)] = [$scope, array_filter($pdos)];
		try {
			foreach ($connections as $db) {
				self::follow($db);
			}
			return $work();
		} finally {
			unset(self::$locks[spl_object_id($scope)]);
			$scope->close();
			array_map(PdoSwitch::offIfUnused(...), $connections);
		}
	}

	/** Returns the SQL to send instead. */
	public static function currentRead(PDO $pdo, string $sql): string
	{
		foreach (self::$locks as [$scope, $pdos]) {
			$name = array_search($pdo, $pdos, true);
			if ($name !== false && in_array($scope, Scope::on((string) $name), true)) {
				return LockingRead::of($sql, hasEscapes: str_contains((string) $pdo->quote('\\'), '\\\\'));
			}
		}
		return $sql;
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
