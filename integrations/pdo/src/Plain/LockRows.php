<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Plain;

use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Table\ClaimTransaction;
use RedisLock\Pdo\Table\RawConnection;

/**
 * The fence rows of the locks of one call of Fenced. Unlike LockRow, this class supports neither tenant tags nor the
 * rows of Claim::olderResources(). Each step is one statement for all the rows, and locks them in the order of
 * Claim::sorted().
 *
 * @internal
 */
final class LockRows
{
	/** @var array<array-key, int> by resource */
	private readonly array $fences;

	/** @param array<Claim> $claims */
	public function __construct(private readonly RawConnection $raw, private readonly array $claims)
	{
		$fences = array_column($claims, 'fence', 'resource');
		ksort($fences, SORT_STRING);
		$this->fences = $fences;
	}

	/**
	 * Records the fencing tokens in a transaction of its own, which shuts out earlier holders.
	 *
	 * @param bool $chains whether the claim's commit begins the next transaction. Must be false with a replica
	 * @param list<string> $then statements that follow, in the same message unless a replica must catch up first
	 * @param bool $hasBegun whether an empty transaction is already open. The claim then uses it, because a new
	 *        transaction on MariaDB would lose the caller's SET TRANSACTION
	 */
	public function claim(bool $chains, array $then = [], bool $hasBegun = false): void
	{
		$raw = $this->raw;
		$transaction = new ClaimTransaction($raw, $this->claims);
		[$begin, $end] = $raw->dialect->aroundClaim($chains);
		$statements = [
			...$this->claiming(),
			$transaction->floorCheck(),
			...$end,
			...($raw->hasReplica() ? [] : $then),
		];
		$transaction->commit(
			static fn (bool $isFirst): int => $raw->send([...($hasBegun && $isFirst ? [] : $begin), ...$statements]),
		);
		if ($raw->hasReplica()) {
			$raw->awaitReplica($this->fences);
			$raw->send($then);
		}
	}

	/** @return list<string> the statements that record the tokens, and fail unless those are the largest */
	public function claiming(): array
	{
		$dialect = $this->raw->dialect;
		$touch = $this->raw->session()->isCluster ? [$dialect->touchAll($this->fences)] : [];
		return [$dialect->upsertAll($this->fences), ...$touch, $dialect->assertionOfAll($this->fences)];
	}

	/** @return list<string> the statements that fail unless the tokens are still the largest */
	public function check(): array
	{
		$dialect = $this->raw->dialect;
		[$before, $after] = $this->raw->switchOfRole(isCheck: true);
		// On MySQL, raise each row's count of commits, by which a later holder detects an outdated snapshot.
		$touch = $this->raw->driver === 'mysql' ? [$dialect->touchAll($this->fences)] : [];
		return [...$before, ...$touch, $dialect->assertionAsWriter($this->fences), ...$after];
	}
}
