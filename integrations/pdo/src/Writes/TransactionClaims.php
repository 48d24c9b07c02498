<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use RedisLock\Pdo\StaleFenceException;
use WeakMap;

/**
 * What the open transaction of one connection owes the fence table before it may commit. It sends no SQL.
 *
 * Each change is named by the event that causes it. A claim can be in several sets at once. A signal handler can
 * re-enter the connection, so that keeps one such object, and never replaces it.
 *
 * @internal
 */
final class TransactionClaims
{
	/** @var WeakMap<Claim, true> those made inside the transaction, which therefore has locked their rows */
	private WeakMap $locked;

	/** @var array<int, Claim> those that its commit must check */
	private array $toCheck = [];

	/** @var array<int, Claim> those that were checked early, and whose rows it shares */
	private array $checkedEarly = [];

	/** @var array<int, Claim> those made inside it that still need FenceTable::checkFloor() */
	private array $floorUnread = [];

	/** The refusal of the claim that came before it. */
	private ?StaleFenceException $refusal = null;

	public function __construct()
	{
		$this->locked = new WeakMap();
	}

	/** The transaction may be the queue's own, which must work. So only a statement of the job gets the refusal. */
	public function refusedBeforeBegin(StaleFenceException $refusal): void
	{
		$this->refusal = $refusal;
	}

	/** @param array<Claim> $claims made inside the transaction */
	public function claimed(array $claims): void
	{
		foreach ($claims as $claim) {
			$this->locked[$claim] = true;
		}
	}

	/**
	 * A claim inside a MySQL transaction leaves the floor for the commit to read.
	 *
	 * @param array<int, Claim> $claims by object id
	 */
	public function floorDeferred(array $claims): void
	{
		$this->floorUnread += $claims;
	}

	public function floorRead(): void
	{
		$this->floorUnread = [];
	}

	/**
	 * A statement may have written. A claim whose row is locked needs no check, because no successor can claim it.
	 *
	 * @param array<Claim> $claims
	 */
	public function wrote(array $claims): void
	{
		foreach ($claims as $claim) {
			if (!isset($this->locked[$claim])) {
				$this->toCheck[spl_object_id($claim)] = $claim;
			}
		}
	}

	/**
	 * Before a switch of the schema or to READ ONLY, and before Laravel's listeners for TransactionCommitting. The rows
	 * are shared from now on, so the commit needs no check for the writes so far.
	 */
	public function checkedEarly(): void
	{
		$this->checkedEarly += $this->toCheck;
		$this->toCheck = [];
	}

	/** That frees the rows which an early check has locked after the savepoint. */
	public function rolledBackToSavepoint(): void
	{
		$this->toCheck += $this->checkedEarly;
	}

	/** After such a rollback: the savepoint came after READ ONLY, and so after the early check. */
	public function stayedReadOnly(): void
	{
		$this->toCheck = array_diff_key($this->toCheck, $this->checkedEarly);
	}

	/** After a rollback, a switch of the schema, or a statement that may commit. The next statement claims again. */
	public function rowsMayBeFree(): void
	{
		if (count($this->locked) > 0) {
			$this->locked = new WeakMap();
		}
	}

	/** Also if the server has ended the transaction. */
	public function ended(): void
	{
		$this->toCheck = $this->checkedEarly = $this->floorUnread = [];
		$this->refusal = null;
		$this->rowsMayBeFree();
	}

	/** Whether no statement can concern a claim. */
	public function isEmpty(): bool
	{
		return $this->toCheck === [] && $this->floorUnread === [] && $this->checkedEarly === []
			&& count($this->locked) === 0;
	}

	public function needsCheck(): bool
	{
		return $this->toCheck !== [] || $this->floorUnread !== [];
	}

	public function hasCheckedEarly(): bool
	{
		return $this->checkedEarly !== [];
	}

	public function shares(Claim $claim): bool
	{
		return isset($this->checkedEarly[spl_object_id($claim)]);
	}

	public function hasLocked(Claim $claim): bool
	{
		return isset($this->locked[$claim]);
	}

	/** @return array<int, Claim> */
	public function toCheck(): array
	{
		return $this->toCheck;
	}

	/** @return array<int, Claim> */
	public function floorUnread(): array
	{
		return $this->floorUnread;
	}

	/** @param array<Claim> $claims */
	public function refusalOf(array $claims): ?StaleFenceException
	{
		return $this->refusal !== null && Claim::refusedBy($this->refusal, $claims) !== [] ? $this->refusal : null;
	}
}
