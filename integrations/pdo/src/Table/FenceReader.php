<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use PDOException;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\Dialect\Dialect;
use RedisLock\Pdo\StaleFenceException;
use Throwable;

/**
 * Reads the fence table to find out whether a holder is rejected, and why.
 *
 * @internal
 */
final class FenceReader
{
	public const ROW_SECURITY = 'add a policy for this role alone that gives it access to all rows of %s. '
		. 'Disabling row-level security would also open that table to every other role that has rights to it';

	private readonly Dialect $dialect;

	public function __construct(private readonly RawConnection $raw)
	{
		$this->dialect = $raw->dialect;
	}

	/**
	 * @param list<string> $resources
	 * @param Claim|null $own a claim whose row is read too
	 */
	public function largest(array $resources, bool $lock, ?Claim $own = null): int
	{
		// Use a locking read if there is a replica, because a proxy sends such a read to the primary.
		$lock = $lock || $this->raw->hasReplica();
		try {
			$largest = $own === null ? 0 : (new LockRow($this->dialect, $own))->largest($this->raw->pdo(), $lock);
			return max($largest, $this->dialect->largest($this->raw->pdo(), $resources, $lock));
		} catch (PDOException $problem) {
			throw $this->raw->missingOr($problem);
		}
	}

	/** Whether the claim has been committed to this table, and no successor has replaced it. */
	public function contains(Claim $claim): bool
	{
		return $this->largest([], lock: false, own: $claim) === $claim->fence;
	}

	/**
	 * Throws unless the table still has the token of each claim.
	 *
	 * @param array<Claim> $claims
	 */
	public function compare(array $claims, bool $lock): void
	{
		try {
			$this->raw->withRights(function () use ($claims, $lock): void {
				foreach (RowGroup::of($this->dialect, $claims) as $group) {
					$this->compareGroup($group, $lock);
				}
			}, isCheck: true);
		} catch (PDOException $problem) {
			// Look for a rejection behind the error. With MariaDB's innodb_snapshot_isolation, a successor's claim
			// makes a locking read fail.
			throw $this->raw->driver === 'mysql' ? $this->refusalOr($problem, $claims, stored: []) : $problem;
		}
	}

	/** Whether the error is of a kind that our check raises after a successor has claimed the row. */
	public function mayBeRefusal(Throwable $problem): bool
	{
		return $problem instanceof PDOException
			&& ($this->dialect->isFailedAssertion($problem) || $this->dialect->isConflict($problem));
	}

	/**
	 * Returns the rejection that lies behind a database error, or else the error itself. This method reads the fence
	 * table, because the error names neither the row nor its fencing token. At isolation levels above READ COMMITTED,
	 * the error only reports a conflict.
	 *
	 * @param array<Claim> $claims
	 * @param array<Claim> $stored the claims whose fencing tokens should be in the table
	 */
	public function refusalOr(Throwable $problem, array $claims, array $stored): Throwable
	{
		if (!$this->mayBeRefusal($problem)) {
			return $problem;
		}
		$hasFailed = $problem instanceof PDOException && $this->dialect->isFailedAssertion($problem);
		return $this->raw->withRights(function () use ($problem, $claims, $stored, $hasFailed): Throwable {
			foreach ($claims as $claim) {
				$largest = $this->largest([...$claim->olderResources(), ''], lock: false, own: $claim);
				if ($largest > $claim->fence || ($largest < $claim->fence && in_array($claim, $stored, true))) {
					return $this->refusal($claim, $largest);
				}
			}
			// Look for row-level security on any role, because the role or setting that hid the row may have been reset
			// when the transaction ended.
			return $hasFailed && $this->dialect->hasRowSecurity($this->raw->pdo(), forThisRole: false)
				? $this->hiddenRow()
				: $problem;
		}, isCheck: true, mayHaveOtherRole: true);
	}

	/** Asks about all rows at once, and only reads them one by one to name the lock that is lost. */
	private function compareGroup(RowGroup $group, bool $lock): void
	{
		// Skip the older rows in a locking read on MySQL, because the claim has already read them. If such a row is
		// absent, MySQL would lock its gap and block other lock names.
		$withOlderRows = !$lock || $this->raw->driver !== 'mysql';
		if (count($group->claims) > 1 && $this->isCurrent($group, $lock, $withOlderRows)) {
			return;
		}
		foreach ($group->claims as $claim) {
			$largest = $this->largest($withOlderRows ? $claim->olderResources() : [], $lock, own: $claim);
			if ($largest !== $claim->fence) {
				throw $this->refusal($claim, $largest);
			}
		}
	}

	private function isCurrent(RowGroup $group, bool $lock, bool $withOlderRows): bool
	{
		try {
			// Use a locking read if there is a replica, as largest() does.
			return $group->isCurrent($this->raw->pdo(), $lock || $this->raw->hasReplica(), $withOlderRows);
		} catch (PDOException $problem) {
			throw $this->raw->missingOr($problem);
		}
	}

	private function refusal(Claim $claim, int $largest): StaleFenceException|CannotFenceException
	{
		return $largest < $claim->fence && $this->dialect->hasRowSecurity($this->raw->pdo(), forThisRole: true)
			? $this->hiddenRow()
			: new StaleFenceException($claim->name, $claim->fence, $largest);
	}

	private function hiddenRow(): CannotFenceException
	{
		$remedy = sprintf(self::ROW_SECURITY, $this->raw->table);
		return new CannotFenceException("Row-level security hides the lock's row in {$this->raw->table}: $remedy");
	}
}
