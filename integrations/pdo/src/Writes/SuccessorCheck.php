<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use ArrayObject;
use Closure;
use Exception;
use PDO;
use PDOException;
use RedisLock\Pdo\Dialect\Dialects;
use RedisLock\Pdo\Sql\Sql;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Table\LockRow;

/**
 * Asks the fence tables whether a newer holder has recorded its token, for a job that has lost its lock. The answer
 * only serves to stop that job before its next side effect outside the database. A failed query counts as "no", because
 * the job's commits are checked either way.
 *
 * This class never reads inside the job's transaction, where it would see an old snapshot, or take the snapshot too
 * early. On MySQL it never uses the job's session, because a query would replace its FOUND_ROWS() and its last insert
 * ID.
 *
 * @internal
 */
final class SuccessorCheck
{
	/** @var ArrayObject<string, array{PDO, string}|false> the opened sessions, by connection; false: unusable */
	private ArrayObject $sessions;

	/**
	 * @param list<string> $connections the names of the connections that the job fences
	 * @param Closure(string): array{PDO, string} $connect opens a session that is not persistent, and returns it with
	 *        the name of its fence table. SQLite must not wait for a busy database, because the job itself may have
	 *        locked it
	 */
	public function __construct(
		private Claim $claim,
		private readonly array $connections,
		private readonly Closure $connect,
	) {
		$this->sessions = new ArrayObject();
	}

	/**
	 * Returns the check for another lock of the same list. Both checks share their database sessions, because a server
	 * only allows a limited number.
	 */
	public function withClaim(Claim $claim): self
	{
		$check = clone $this;
		$check->claim = $claim;
		return $check;
	}

	/** @param bool $mayConnect whether to open our own session if the job has no idle session with a committed claim */
	public function findsSuccessor(bool $mayConnect): bool
	{
		if ($this->claim->refusal !== null) {
			return true;
		}
		foreach ($this->connections as $name) {
			if ($this->ask($name, $mayConnect) > $this->claim->fence) {
				return true;
			}
		}
		return false;
	}

	private function ask(string $name, bool $mayConnect): int
	{
		try {
			$raw = FencedConnection::idleSession($name, $this->claim);
			if ($raw?->driver === 'mysql') {
				return $this->askOwnSession($name);
			}
			$largest = $raw === null ? null : $this->largest($raw->pdo(), $raw->table);
		} catch (PDOException) {
			// Treat the answer as unknown, because the job's session is lost or has an unread result.
			$largest = null;
		}
		if (!$mayConnect) {
			unset($this->sessions[$name]);
		}
		return $largest ?? ($mayConnect ? $this->askOwnSession($name) : 0);
	}

	private function askOwnSession(string $name): int
	{
		try {
			if (!isset($this->sessions[$name])) {
				$this->sessions[$name] = false;
				$this->sessions[$name] = ($this->connect)($name);
			}
			return $this->sessions[$name] === false ? 0 : $this->largestWithoutWaiting(...$this->sessions[$name]);
		} catch (Exception) {
			// Catch every exception, because each framework has its own classes for a connection that it cannot open.
			return 0;
		}
	}

	/**
	 * Reads the largest token with a short lock timeout. The job itself may have locked the table through its own
	 * session, and the server cannot detect that deadlock.
	 */
	private function largestWithoutWaiting(PDO $pdo, string $table): int
	{
		// Give up if this session is in a transaction, because a test suite may have given us the job's own session.
		if ($pdo->inTransaction()) {
			return 0;
		}
		$pdo->beginTransaction();
		try {
			match ($pdo->getAttribute(PDO::ATTR_DRIVER_NAME)) {
				'pgsql' => Sql::run($pdo, 'SET LOCAL lock_timeout = 1'),
				'mysql' => Sql::run($pdo, 'SET SESSION lock_wait_timeout = 1, innodb_lock_wait_timeout = 1'),
				default => null,
			};
			return $this->largest($pdo, $table);
		} finally {
			$pdo->rollBack();
		}
	}

	private function largest(PDO $pdo, string $table): int
	{
		$dialect = Dialects::of($pdo, Sql::validTable($table));
		$own = (new LockRow($dialect, $this->claim))->largest($pdo, lock: false);
		return max($own, $dialect->largest($pdo, $this->claim->olderResources(), lock: false));
	}
}
