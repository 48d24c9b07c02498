<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use Closure;
use RedisLock\Pdo\Dialect\Sql;

/**
 * Whether a connection's transaction is open and whole. The server, PDO and the application can disagree on that.
 *
 * @internal
 */
final class TransactionStatus
{
	private bool $afterError = false;

	/** A failed commit was rolled back, and the application may not know. */
	private bool $rolledBack = false;

	private int $setbacks = 0;

	public function __construct(private readonly RawConnection $raw)
	{
	}

	/** As the server sees it. */
	public function isOpen(): bool
	{
		if ($this->afterError && $this->raw->driver === 'mysql' && $this->raw->inTransaction()) {
			// After a deadlock, PDO believes in the transaction until MySQL's next answer that is no error.
			Sql::run($this->raw->pdo(), 'DO 0');
		}
		$this->afterError = false;
		return $this->raw->inTransaction();
	}

	/** Counts errors and rollbacks: each may have undone earlier writes of the open transaction. */
	public function setbacks(): int
	{
		return $this->setbacks;
	}

	public function failed(): void
	{
		$this->afterError = true;
		$this->setbacks++;
	}

	/** We have rolled back where the application wanted to commit. Its own rollback may follow, and must succeed. */
	public function commitRefused(): void
	{
		$this->rolledBack = true;
		$this->setbacks++;
	}

	/** A checked commit rolls back if it fails. A signal handler can run before we learn how it has ended. */
	public function committing(): void
	{
		$this->rolledBack = true;
	}

	public function committed(): void
	{
		$this->rolledBack = false;
	}

	public function beginning(): void
	{
		$this->rolledBack = false;
	}

	/**
	 * Before PDO::rollBack().
	 *
	 * @return bool false if we have rolled back already
	 */
	public function prepareRollBack(): bool
	{
		$this->setbacks++;
		if ($this->raw->driver === 'sqlite' && $this->raw->pdo()->inTransaction() && !$this->isOpen()) {
			// Before PHP 8.4, PDO misses an end that it has not sent, and would believe in the transaction for ever.
			Sql::run($this->raw->pdo(), 'BEGIN');
		}
		return !$this->rolledBack || $this->raw->pdo()->inTransaction();
	}

	/**
	 * Before a ROLLBACK that the application sends as SQL.
	 *
	 * @param Closure(): bool $isOpen isOpen(), through the caller, who has to learn of an end
	 */
	public function prepareRollbackStatement(Closure $isOpen): void
	{
		if ($this->rolledBack && !$isOpen()) {
			// SQLite's "no transaction is active" would hide why the commit failed.
			Sql::run($this->raw->pdo(), 'BEGIN');
		}
		$this->rolledBack = false;
		$this->setbacks++;
	}
}
