<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use PDO;
use PDOException;
use RedisLock\Pdo\Sql\LockingRead;
use RedisLock\Pdo\Sql\Syntax;
use RedisLock\Pdo\Writes\Scope;

/**
 * Knows the sessions whose queries must be locking reads at the moment, as OldSnapshot has decided.
 *
 * @internal
 */
final class CurrentReads
{
	private const NO_SUCH_TABLE = 1146;

	/** @var array<int, array{Scope, array<string, PDO>, array<string, string>}> for each running lock */
	private static array $locks = [];

	/** @param array<string, PDO> $pdos the transactions that preceded the lock, by their connection */
	public static function during(Scope $scope, array $pdos, Closure $work): mixed
	{
		self::$locks[spl_object_id($scope)] = [$scope, $pdos, array_map(self::clause(...), $pdos)];
		try {
			return $work();
		} finally {
			unset(self::$locks[spl_object_id($scope)]);
		}
	}

	/** Returns the SQL to send instead. */
	public static function of(PDO $pdo, string $sql): string
	{
		foreach (self::$locks as [$scope, $pdos, $clauses]) {
			$name = array_search($pdo, $pdos, true);
			if ($name !== false && in_array($scope, Scope::on((string) $name), true)) {
				$hasEscapes = Syntax::hasEscapes($pdo);
				return LockingRead::of($sql, $clauses[$name], $hasEscapes);
			}
		}
		return $sql;
	}

	/**
	 * A shared lock would deadlock two jobs that read and then change the same row, but it is the only one that a
	 * read-only transaction, user or server allows. No variable shows the first two, whereas MySQL checks them before
	 * it looks for a table.
	 */
	private static function clause(PDO $pdo): string
	{
		try {
			$statement = $pdo->query('SELECT @@read_only');
			if ($statement !== false && (int) $statement->fetchAll(PDO::FETCH_COLUMN)[0] === 0) {
				$pdo->query('SELECT 1 FROM redislock_no_such_table FOR UPDATE');
			}
		} catch (PDOException $problem) {
			if (($problem->errorInfo[1] ?? null) === self::NO_SUCH_TABLE) {
				return 'for update';
			}
		}
		return 'lock in share mode';
	}
}
