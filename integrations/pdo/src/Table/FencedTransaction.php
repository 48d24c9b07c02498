<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use Closure;
use PDO;
use PDOException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Dialect\Boundaries;
use RedisLock\Pdo\NotInTransactionException;
use Throwable;

/**
 * Runs work whose statements we cannot see in a transaction, whose commit carries the check.
 *
 * The work could commit by itself, and so skip that check. Where the server can refuse such a commit, the fence row
 * stays unlocked until ours, so a holder that freezes does not block its successor. Elsewhere the transaction locks the
 * row from its start, which makes any commit of it a checked one.
 *
 * @internal
 */
final class FencedTransaction
{
	private const OPEN = 'run() and each() begin their own transactions, so call them outside of one. '
		. 'To hold several locks, pass all their names to one call';

	private const REFUSED = 'The callback has tried to end its transaction, so the transaction was rolled back. Remove '
		. 'its commit() or rollBack(): it commits by returning, and rolls back by throwing. On MySQL and MariaDB, '
		. 'run a schema change, TRUNCATE or LOCK TABLES outside the callback, because those commit too';

	private const UNREAD = 'The transaction could not be ended, because a result is still unread. Nothing more that '
		. 'this connection writes would be stored, so connect again. To prevent this, call closeCursor() in a finally '
		. 'block of the callback, and let a generator for each() stream its rows from a second connection';

	private const LOST = 'The database connection is lost. Connect again, and create a new Fenced with the new PDO '
		. 'object. If it was lost during a commit, that work may be stored, so only repeat work that uses once()';

	private readonly RawConnection $raw;

	public function __construct(private readonly FenceTable $table)
	{
		$this->raw = $table->raw;
	}

	/** @throws CannotFenceException if a transaction is open, which would outlast the lock */
	public function refuseOpen(): void
	{
		$raw = $this->raw;
		// On MySQL, our inTransaction() counts a session without autocommit as open before its first statement.
		if ($raw->driver === 'mysql' ? $raw->pdo()->inTransaction() : $raw->inTransaction()) {
			$this->withExceptions(static function () use ($raw): void {
				$raw->dialect->throwIfLost($raw->pdo());
				Atomic::endLeftOpen($raw);
				// PDO also reports a transaction that an error has ended, until a statement like that above succeeds.
				if ($raw->driver !== 'mysql' || $raw->pdo()->inTransaction()) {
					throw new CannotFenceException(self::OPEN);
				}
			});
		}
	}

	/**
	 * @param list<Claim> $claims
	 * @param Closure(): void $work
	 * @param bool $claimsFirst false if an earlier call has recorded the claims
	 */
	public function run(array $claims, Closure $work, bool $claimsFirst): void
	{
		$this->refuseOpen();
		$this->withExceptions(function () use ($claims, $work, $claimsFirst): void {
			$begin = $claimsFirst
				? fn (array $begin) => $this->table->claim($claims, thenBegin: false, then: array_values($begin))
				: $this->raw->send(...);
			$this->raw->route();
			try {
				Atomic::runInOwn($this->raw, $this->boundaries($claims), $begin, $work);
			} catch (Throwable $problem) {
				throw $this->explained($problem, $claims);
			} finally {
				$this->endImplicit();
			}
		});
	}

	/** @param list<Claim> $claims */
	private function boundaries(array $claims): Boundaries
	{
		$dialect = $this->raw->dialect;
		$checks = $this->table->checks->ofCommit($claims);
		return $dialect->refusingCommits($this->raw->pdo(), $this->raw->session())?->with([], $checks)
			?? $dialect->boundaries($dialect::BEGIN_WRITING)->with($checks, $checks);
	}

	/** @param list<Claim> $claims */
	private function explained(Throwable $problem, array $claims): Throwable
	{
		// A caller that catches the work's own exception would go on to write in a transaction that never commits.
		if (Atomic::isLeftOpen($this->raw) && !$this->isLost()) {
			return new CannotFenceException(self::UNREAD, 0, $problem);
		}
		return $problem instanceof PDOException && $this->raw->dialect->isRefusedCommit($problem)
			? new NotInTransactionException(self::REFUSED, 0, $problem)
			: $this->table->reader->refusalOr($problem, $claims, stored: $claims);
	}

	/** Without autocommit, MySQL begins a transaction for the read that explains a rejection. */
	private function endImplicit(): void
	{
		if (!$this->raw->session()->hadAutocommit && $this->raw->pdo()->inTransaction()) {
			$this->raw->sendIfPossible([$this->raw->dialect::ROLLBACK]);
		}
	}

	/** In another error mode, the work would go on after a failed statement, and its other writes would commit. */
	private function withExceptions(Closure $code): void
	{
		$pdo = $this->raw->pdo();
		$mode = $pdo->getAttribute(PDO::ATTR_ERRMODE);
		$pdo->setAttribute(PDO::ATTR_ERRMODE, PDO::ERRMODE_EXCEPTION);
		try {
			$code();
		} catch (PDOException $problem) {
			throw $this->isLost() ? Remedy::add($problem, self::LOST) : $problem;
		} finally {
			$pdo->setAttribute(PDO::ATTR_ERRMODE, $mode);
		}
	}

	private function isLost(): bool
	{
		try {
			$this->raw->dialect->throwIfLost($this->raw->pdo());
			return false;
		} catch (PDOException) {
			return true;
		}
	}
}
