<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use RedisLock\Pdo\StaleFenceException;
use Throwable;

/**
 * Decides when the open transaction of one connection checks that its claims are still the newest. The check normally
 * travels with the COMMIT. It comes earlier if a statement may commit by itself, or would make the check impossible.
 *
 * @internal
 */
final class Checker
{
	private readonly RawConnection $raw;

	public function __construct(
		private readonly FenceTable $table,
		private readonly TransactionStatus $status,
		private readonly TransactionClaims $transaction,
	) {
		$this->raw = $table->raw;
	}

	public function mustCheck(): bool
	{
		return $this->transaction->needsCheck() && $this->status->isOpen();
	}

	/** Checks and commits in one step. After a failure it has rolled back. */
	public function commit(): void
	{
		$this->status->committing();
		Signals::defer(fn () => $this->table->commit($this->transaction->toCheck(), $this->transaction->floorUnread()));
		$this->status->committed();
	}

	/**
	 * Checks before a statement if the check cannot wait for our own commit.
	 *
	 * @param array<Claim> $claims
	 */
	public function before(Statement $statement, array $claims): void
	{
		if ($statement->changesRole()) {
			$this->raw->rememberRole();
		}
		if ($statement->kind === StatementKind::Other && ($statement->mayCommit() || !$this->status->isOpen())) {
			// Check now, because no commit of ours follows. A successor can still claim between this check and the
			// statement.
			$this->table->peek($claims);
		}
		if ($statement->needsCheckFirst()) {
			$this->transaction->wrote($claims);
		}
		if (!$this->mustCheck()) {
			return;
		}
		if ($statement->kind === StatementKind::Commit) {
			$this->checkOrRollBack();
		} elseif ($statement->mayCommit()) {
			$this->hold();
		} elseif ($statement->hindersCheck()) {
			// Check now. Afterwards, the commit would look at another schema's fence table, or could not lock its row.
			$this->hold();
			$this->transaction->checkedEarly();
		}
	}

	/** Implements FencedConnection::checkEarly(). */
	public function early(): void
	{
		Signals::defer($this->checkOrRollBack(...));
		$claims = $this->transaction->toCheck();
		$this->transaction->checkedEarly();
		// Check again at the commit. That costs no round trip, and explains a conflict in a cluster, whose nodes do not
		// share their locks.
		$this->transaction->wrote($claims);
	}

	/** Checks, and keeps successors out until the transaction ends. A rejection leaves the transaction usable. */
	private function hold(): void
	{
		$this->checkFloor();
		$this->table->hold($this->transaction->toCheck());
	}

	/** Checks before a COMMIT that somebody else sends, and behaves like a failed commit if the check fails. */
	private function checkOrRollBack(): void
	{
		try {
			$this->checkFloor();
			$this->table->checkBeforeCommit($this->transaction->toCheck());
		} catch (Throwable $problem) {
			$this->raw->rollBack();
			$this->status->commitRefused();
			$claims = $this->transaction->toCheck();
			$problem = $this->table->refusalOr($problem, $claims, stored: $claims);
			if ($problem instanceof StaleFenceException) {
				$this->transaction->refused($problem, $claims);
			}
			// Without autocommit, MySQL has already begun the next transaction, which must not inherit the claims.
			$this->transaction->ended();
			throw $problem;
		}
	}

	private function checkFloor(): void
	{
		$this->table->checkFloor($this->transaction->floorUnread());
		$this->transaction->floorRead();
	}
}
