<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Illuminate\Database\Connection;
use Illuminate\Database\MySqlConnection;
use PDO;
use PDOException;
use PDOStatement;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Writes\Scope;

/**
 * Makes the work read current rows, through CurrentReads, if it runs inside a caller's transaction on MySQL. MySQL
 * would otherwise answer a plain SELECT from a snapshot that may predate the lock, and accept a write that is based on
 * that snapshot.
 *
 * Even after a fenced holder, the work can still read the old snapshot through a stored function, a view that MySQL
 * cannot merge, or a connection with its own PDO::ATTR_STATEMENT_CLASS.
 *
 * @internal
 */
final class OldSnapshot
{
	/** Call it before the work of an exclusive lock, and call end() even if this method throws. */
	public static function begin(RunningLock $running): void
	{
		$connections = array_filter(DatabaseConnections::open(), self::isAffected(...));
		if ($connections === []) {
			return;
		}
		$names = array_map(ConnectionName::of(...), $connections);
		$pdos = array_combine($names, array_map(self::pdoOf(...), $connections));
		FencedWrites::prepare();
		$running->oldConnections = $connections;
		$running->oldScope = Scope::open([], array_values($names));
		foreach ($connections as $db) {
			self::follow($db);
		}
		$running->oldTransactions = array_filter($pdos);
	}

	public static function end(RunningLock $running): void
	{
		if ($running->oldScope === null) {
			return;
		}
		$running->oldScope->close();
		$connections = $running->oldConnections;
		$running->oldScope = null;
		$running->oldConnections = $running->oldTransactions = [];
		array_map(self::recordIfUncounted(...), $connections);
		array_map(PdoSwitch::offIfUnused(...), $connections);
	}

	/**
	 * Whether a plain read in this connection's transaction could miss an earlier holder's commit. This call may take
	 * the transaction's snapshot.
	 */
	public static function mayBeIn(Connection $db): bool
	{
		$pdo = $db->getPdo();
		if (!$pdo instanceof FencedPdo) {
			// Assume an old snapshot if the connection has its own statement class, because we never watch such a
			// connection.
			return $pdo->getAttribute(PDO::ATTR_STATEMENT_CLASS)[0] !== PDOStatement::class;
		}
		$pdo->spoolCursor();
		return CurrentReads::clauseOn($pdo->fenced, $pdo->defaultFence) !== null;
	}

	/**
	 * Records a transaction that the caller has begun on the PDO object. The caller may also commit it there, where we
	 * cannot see the commit.
	 */
	private static function recordIfUncounted(Connection $db): void
	{
		$pdo = $db->getRawPdo();
		try {
			if ($pdo instanceof FencedPdo && $db->transactionLevel() === 0) {
				$pdo->spoolCursor();
				$pdo->fenced->recordClaims();
			}
		} catch (PDOException) {
			// Ignore the error, so that it does not hide the work's own outcome. The connection is lost, so its commit
			// fails too.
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
