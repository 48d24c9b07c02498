<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Dialect;

use PDO;
use PDOException;
use RedisLock\Pdo\Sql\Sql;
use RedisLock\Pdo\Sql\Syntax;

/**
 * Asks MariaDB or MySQL for the settings of a new session. Each request does so, usually while it holds its lock.
 *
 * @internal
 */
final class MySqlSession
{
	private const SYNTAX_ERROR = 1064;

	private const UNKNOWN_VARIABLE = 1193;

	/**
	 * Each server only runs its own comment. A query for a missing variable fails, and MySQL only has those of a
	 * cluster if it has the plugin.
	 */
	private const COLUMNS = Syntax::VARIABLES . ', @@autocommit /*M! , @@wsrep_on */ /*!50700 , COUNT(*) '
		. "FROM information_schema.PLUGINS WHERE PLUGIN_NAME IN ('wsrep', 'group_replication') */";

	private const CLUSTER = "SHOW VARIABLES WHERE Variable_name IN ('wsrep_on', 'group_replication_group_name')";

	public static function ask(PDO $pdo): Session
	{
		try {
			[$row, $hasMultiStatements] = self::select($pdo, self::COLUMNS);
		} catch (PDOException $exception) {
			if (($exception->errorInfo[1] ?? null) !== self::UNKNOWN_VARIABLE) {
				throw $exception;
			}
			// This MariaDB was built without Galera.
			[$row, $hasMultiStatements] = self::select($pdo, str_replace('@@wsrep_on', '0', self::COLUMNS));
		}
		$syntax = Syntax::ofMySql($row);
		// MySQL 5.6 runs neither comment.
		$mayBeCluster = self::isOn($row[4] ?? 'ON');
		$isCluster = $mayBeCluster && ($syntax->isMariaDb || self::hasClusterSetting($pdo));
		// Galera can abort a transaction between two statements of a message, and then answers its COMMIT with "OK".
		return new Session($hasMultiStatements && !$isCluster, $isCluster, self::isOn($row[3]), $syntax);
	}

	/** @return array{list<string|int|null>, bool} the row, and whether a message may have several statements */
	private static function select(PDO $pdo, string $columns): array
	{
		$query = Syntax::selectOnMySql($columns);
		try {
			// PDO does not tell whether it may send two. @: with PDO::ERRMODE_WARNING it would be a warning.
			return [@Sql::rows($pdo, "$query; DO 0")[0], true];
		} catch (PDOException $exception) {
			if (($exception->errorInfo[1] ?? null) !== self::SYNTAX_ERROR) {
				throw $exception;
			}
			return [@Sql::rows($pdo, $query)[0], false];
		}
	}

	private static function hasClusterSetting(PDO $pdo): bool
	{
		return array_filter(array_column(Sql::rows($pdo, self::CLUSTER), 1), self::isOn(...)) !== [];
	}

	private static function isOn(string|int|null $value): bool
	{
		return !in_array((string) $value, ['0', 'OFF', ''], true);
	}
}
