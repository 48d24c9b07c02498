<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Database\DetectsLostConnections;
use Illuminate\Database\MySqlConnection;
use PDO;
use PDOException;
use RedisLock\Laravel\Support\DatabaseConnections;
use Throwable;

/**
 * Holds back the writes that a once() callback makes on another database, so that they commit just before its ID.
 * Otherwise a killed or stale job would leave them for its retry to repeat. A refusal would prevent that too, but could
 * roll back the record of a payment.
 *
 * The application has not asked for this transaction, and Laravel does not count it. So it commits early whenever it
 * could get in the way, as before the application's own transaction or a statement on a third connection.
 *
 * @internal
 */
final class SideTransaction
{
	use DetectsLostConnections;

	private const SAVEPOINT = 'SAVEPOINT redislock_side';

	public bool $mayHaveCommitted = false;

	private ?Connection $db = null;

	/** Kept, because a tenancy package purges its connection before the callback ends. */
	private ?PDO $pdo = null;

	/** Kept so that a callback which catches it cannot record its ID without the lost writes. */
	private ?Throwable $failure = null;

	public function isOpen(): bool
	{
		return $this->pdo !== null;
	}

	public function isOn(Connection $db): bool
	{
		return $this->db === $db && $this->pdo === $db->getRawPdo();
	}

	/**
	 * Whether a statement on that connection could miss our rows, or wait for them. One host can have several names,
	 * and MySQL's queries and foreign keys reach across databases.
	 */
	public function mayHinder(Connection $other): bool
	{
		return $this->db !== null && ($this->db->getDatabaseName() === $other->getDatabaseName()
			|| ($this->db instanceof MySqlConnection && $other instanceof MySqlConnection));
	}

	/** Begins the transaction for a write that is about to run, or returns false if that could do harm. */
	public function begin(Connection $db): bool
	{
		$readsReplica = $db->getRawReadPdo() !== null && !$db->getConfig('sticky');
		$isPdo = in_array($db->getDriverName(), ['pgsql', 'mysql', 'mariadb', 'sqlite'], true);
		if (!$isPdo || $readsReplica || $db->transactionLevel() > 0) {
			return false;
		}
		$db->reconnectIfMissingConnection();
		FencedWrites::follow($db);
		if ($db->getPdo()->inTransaction()) {
			return false;
		}
		try {
			$db->getPdo()->beginTransaction();
		} catch (PDOException $problem) {
			if (!$this->causedByLostConnection($problem)) {
				throw $problem;
			}
			$db->reconnect();
			$db->getPdo()->beginTransaction();
		}
		$this->db = $db;
		$this->pdo = $db->getPdo();
		$this->step(static fn (PDO $pdo) => $pdo->exec(self::SAVEPOINT));
		return true;
	}

	/** Call this before each further statement. Without a savepoint, an error would undo the earlier writes. */
	public function next(): void
	{
		$this->step(static function (PDO $pdo): void {
			self::endStatement($pdo);
			$pdo->exec(self::SAVEPOINT);
		});
	}

	public function commit(): void
	{
		$this->step(function (PDO $pdo): void {
			self::endStatement($pdo);
			$this->mayHaveCommitted = true;
			$pdo->commit();
			$this->db = $this->pdo = null;
		});
	}

	public function rollBack(): void
	{
		$this->failure = null;
		if ($this->db === null || $this->pdo === null) {
			return;
		}
		try {
			$this->pdo->rollBack();
		} catch (PDOException) {
			if ($this->isOn($this->db)) {
				DatabaseConnections::close($this->db);
			} elseif ($this->db->getRawPdo() instanceof PDO) {
				// Laravel has reconnected, and has repeated the statement outside our transaction.
				$this->mayHaveCommitted = true;
			}
		} finally {
			$this->db = $this->pdo = null;
		}
	}

	/** @param Closure(PDO): mixed $work */
	private function step(Closure $work): void
	{
		try {
			if ($this->failure !== null) {
				throw $this->failure;
			}
			if ($this->pdo !== null) {
				$work($this->pdo);
			}
		} catch (Throwable $problem) {
			$this->rollBack();
			throw $this->failure = $problem;
		}
	}

	/** It throws if the statement has ended the whole transaction, as a deadlock does on MySQL. */
	private static function endStatement(PDO $pdo): void
	{
		try {
			$pdo->exec('RELEASE ' . self::SAVEPOINT);
		} catch (PDOException) {
			$pdo->exec('ROLLBACK TO ' . self::SAVEPOINT);
		}
	}
}
