<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseManager;
use Illuminate\Support\Facades\Config;
use Illuminate\Support\Facades\DB;
use InvalidArgumentException;
use PDO;
use PDOException;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Pdo\CannotFenceException;
use ReflectionMethod;

/**
 * Checks before a job starts whether a connection can write to its fence table. The job's first query would show that
 * too late: it may come after a payment, which each retry would then repeat.
 *
 * On PostgreSQL with PHP 8.5 or newer, our query could discard rows that the caller is streaming. Inside the caller's
 * transaction, each process therefore checks the table once through a new session. If that session cannot write to the
 * table, and the connection is configured to stream, the job is refused.
 *
 * @internal
 */
final class TableAccess
{
	private const STREAMS = 'A new database session cannot write to the fence table, and checking this one could '
		. 'discard the rows that it streams. If only this session sees the table, take the lock outside the '
		. 'transaction, or use Fenced::writes(). To create it, ' . Databases::HOW_TO_CREATE;

	/** @var array<string, true> the tables that this process has found, so that later jobs need not look */
	private static array $found = [];

	/**
	 * Throws if the connection cannot use its fence table. Call this before a job starts, while its scope is open. Any
	 * other failure is left to the job's first query, because the job may need no database, or choose its tenant later.
	 *
	 * @param bool $isByDefault the job has not asked for fenced writes
	 * @throws CannotFenceException
	 */
	public static function require(string $name, bool $isByDefault): void
	{
		$db = DatabaseConnections::open()[$name] ?? null;
		$isConnected = $db?->getRawPdo() instanceof PDO;
		$settings = Config::getFacadeRoot()->get('database')['connections'][$name] ?? [];
		$place = serialize([$name, array_filter((array) $settings, is_scalar(...))]);
		// Skip the first check in a test, because a test may have no database at all.
		if (isset(self::$found[$place]) ? !($isByDefault && $isConnected) : Environment::isTest()) {
			return;
		}
		try {
			// Check in a separate session. Opening the job's own connection now would tie the job to the current
			// settings, although the job may still choose a tenant.
			$isUsable = !$isConnected && self::isUsableInNewSession($name);
			$elsewhere = static fn (): bool => isset(self::$found[$place]) || self::isUsableInNewSession($name);
			if ($isUsable || self::check(DB::connection($name), $isByDefault, $elsewhere)) {
				self::$found[$place] = true;
			}
		} catch (PDOException | InvalidArgumentException) {
			DatabaseConnections::reconnectLost(...array_values(DatabaseConnections::open()));
		}
	}

	/**
	 * @param (Closure(): bool)|null $isUsableElsewhere whether another session can write to the table
	 * @return bool true if the table is usable, and false if it cannot be checked now
	 */
	private static function check(Connection $db, bool $isByDefault, ?Closure $isUsableElsewhere = null): bool
	{
		$db->reconnectIfMissingConnection();
		PdoSwitch::on($db);
		$pdo = $db->getPdo();
		if (!$pdo instanceof FencedPdo) {
			return false;
		}
		// Skip the check inside a caller's transaction if the job has asked for fenced writes, because the query would
		// take that transaction's snapshot.
		if ($pdo->inner->inTransaction() && !$isByDefault) {
			return false;
		}
		$pdo->refuseOwnStatementClass();
		// Query this session only if a refusal is likely. PDO does not tell whether the caller is streaming rows from
		// PostgreSQL, and any query would discard those rows.
		if ($pdo->inner->inTransaction() && $pdo->fenced->raw->mayStream && $isUsableElsewhere !== null) {
			$isReadOnly = $db->transactionLevel() > 0 && ConnectionNotes::of($db)->isReadOnly;
			if (!$isReadOnly && $isUsableElsewhere()) {
				return true;
			}
			if (!$isReadOnly && !($db->getConfig('options')[PDO::ATTR_PREFETCH] ?? true)) {
				throw new CannotFenceException(self::STREAMS);
			}
		}
		$obstacle = $pdo->defaultFence->obstacle();
		if ($obstacle !== null) {
			throw $obstacle;
		}
		return true;
	}

	/**
	 * Tries the fence table in a new session. Only a success is final, because the new session lacks the setup that
	 * listeners give the application's connection.
	 */
	private static function isUsableInNewSession(string $name): bool
	{
		$manager = DB::getFacadeRoot();
		if (!$manager instanceof DatabaseManager) {
			return false;
		}
		$db = (new ReflectionMethod(DatabaseManager::class, 'makeConnection'))->invoke($manager, $name);
		try {
			return self::check($db, isByDefault: true);
		} catch (CannotFenceException) {
			return false;
		} finally {
			// Do not disconnect a connection that the application uses, which the application's own driver may have
			// returned.
			if (!in_array($db, DatabaseConnections::open(), true)) {
				$db->disconnect();
			}
		}
	}
}
