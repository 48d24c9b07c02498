<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Illuminate\Database\Connection;
use PDOException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Table\RawConnection;

/**
 * Tries the fence table with a write that changes no row.
 *
 * If Laravel has not connected yet, TableAccess first runs this probe in a separate session, because the job may still
 * change the connection's settings.
 *
 * @internal
 */
final class TableProbe
{
	/** By driver: the codes for a missing permission, and for a read-only transaction, session or server. */
	private const DENIED = ['pgsql' => ['42501', '25006'], 'mysql' => [1142, 1143, 1290, 1792, 1836], 'sqlite' => [8]];

	private const SAVEPOINT = 'SAVEPOINT redislock_access';

	/**
	 * Returns the reason why the session cannot write to the fence table, or null if it can. An open transaction stays
	 * usable.
	 *
	 * @throws PDOException for any other error
	 */
	public static function obstacle(Connection $db, RawConnection $raw): ?CannotFenceException
	{
		$table = Databases::fenceTable($db);
		$quoted = $db->getQueryGrammar()->wrapTable(substr($table, strlen($db->getTablePrefix())));
		$isAbortable = $raw->driver === 'pgsql' && $raw->inTransaction();
		try {
			if ($isAbortable) {
				$raw->pdo()->exec(self::SAVEPOINT);
			}
			$raw->probe("UPDATE $quoted SET fence = fence WHERE 1 = 0");
			return null;
		} catch (PDOException $problem) {
			return self::explain($problem, $raw, $table);
		} finally {
			if ($isAbortable) {
				$raw->sendIfPossible(['ROLLBACK TO ' . self::SAVEPOINT, 'RELEASE ' . self::SAVEPOINT]);
			}
		}
	}

	public static function isDenied(PDOException $problem, RawConnection $raw): bool
	{
		$code = $problem->errorInfo[$raw->driver === 'pgsql' ? 0 : 1] ?? null;
		return in_array($code, self::DENIED[$raw->driver], true);
	}

	private static function explain(PDOException $problem, RawConnection $raw, string $table): CannotFenceException
	{
		$explained = $raw->missingOr($problem);
		if ($explained instanceof CannotFenceException) {
			return $explained;
		}
		if (!self::isDenied($problem, $raw)) {
			throw $problem;
		}
		return new CannotFenceException(
			"Fenced cannot write to the table $table, because the database, its user or the open transaction is "
				. 'read-only. Grant SELECT, INSERT and UPDATE on that table. If the code under the lock only reads, '
				. 'call fenceWrites(false) on its Fenced object',
			0,
			$problem,
		);
	}
}
