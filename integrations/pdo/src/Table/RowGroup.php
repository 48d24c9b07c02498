<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use PDO;
use RedisLock\Pdo\Dialect\Dialect;
use RedisLock\Pdo\Dialect\TenantTag;
use RedisLock\Pdo\Sql\Sql;

/**
 * A group of claims whose rows one SQL statement can cover. A group with a single claim uses the cheaper statements of
 * LockRow.
 *
 * @internal
 */
final class RowGroup
{
	/**
	 * Keeps the list of rows short, because MariaDB turns a list of 1,000 values into a join that locks the whole
	 * table.
	 */
	private const MAX_ROWS = 100;

	/** @param non-empty-list<Claim> $claims */
	private function __construct(private readonly Dialect $dialect, public readonly array $claims)
	{
	}

	/**
	 * @param array<Claim> $claims
	 * @return list<self> groups that lock the rows in the order of Claim::sorted()
	 */
	public static function of(Dialect $dialect, array $claims): array
	{
		if (count($claims) < 2) {
			return $claims === [] ? [] : [new self($dialect, array_values($claims))];
		}
		$groups = [];
		$members = [];
		foreach (Claim::sorted($claims) as $claim) {
			if ($members !== [] && (count($members) === self::MAX_ROWS || !self::mayFollow($claim, end($members)))) {
				$groups[] = new self($dialect, $members);
				$members = [];
			}
			$members[] = $claim;
		}
		return $members === [] ? $groups : [...$groups, new self($dialect, $members)];
	}

	/** @return array<array-key, int> by resource */
	public function fences(): array
	{
		return array_column($this->claims, 'fence', 'resource');
	}

	/** @return list<string> as LockRow::record() */
	public function record(bool $short): array
	{
		return count($this->claims) === 1
			? (new LockRow($this->dialect, $this->claims[0]))->record($short)
			: [$this->dialect->upsertAll($this->fences())];
	}

	/**
	 * Returns the statements of LockRow::check(), plus a statement that fails if an older row has a larger token. The
	 * extra statement takes no lock, because MySQL would lock the gap of an absent row, and so block other lock names.
	 *
	 * @return list<string>
	 */
	public function check(bool $short): array
	{
		if (count($this->claims) === 1) {
			$claim = $this->claims[0];
			$checks = (new LockRow($this->dialect, $claim))->check($short);
			foreach ($claim->olderResources() as $resource) {
				$checks[] = $this->dialect->assertion($resource, "<= $claim->fence", lock: false);
			}
			return $checks;
		}
		$checks = [$this->dialect->assertionOfCount($this->fences(), '=', count($this->claims), lock: true)];
		$older = $this->olderFences();
		if ($older !== []) {
			$checks[] = $this->dialect->assertionOfCount($older, '>', 0, lock: false);
		}
		return $checks;
	}

	/** Returns one statement that does what Dialect::touch() does, for all rows of the group. */
	public function touch(): string
	{
		return count($this->claims) === 1
			? $this->dialect->touch($this->claims[0]->resource, $this->claims[0]->tag)
			: $this->dialect->touchAll($this->fences());
	}

	/**
	 * Whether check() would pass. The claims must have no tenant tag. Unlike a failed check(), a negative answer leaves
	 * the transaction usable.
	 */
	public function isCurrent(PDO $pdo, bool $lock, bool $withOlderRows): bool
	{
		$count = fn (array $fences, string $operator): int =>
			(int) Sql::rows($pdo, $this->dialect->selectCount($fences, $operator, $lock))[0][0];
		$older = $withOlderRows ? $this->olderFences() : [];
		return $count($this->fences(), '=') === count($this->claims) && ($older === [] || $count($older, '>') === 0);
	}

	/**
	 * Whether the claim may join the group of the previous claim. A claim with a tenant tag may not, because it needs
	 * different statements. Nor may a second claim on the same row, because one of the two tokens would not be checked.
	 */
	private static function mayFollow(Claim $claim, Claim $previous): bool
	{
		return $claim->tag === TenantTag::NONE && $previous->tag === TenantTag::NONE
			&& $claim->resource !== $previous->resource;
	}

	/**
	 * @return array<array-key, int> the lowest token of the claims for each older row. Claims with different prefixes
	 *        may share such a row
	 */
	private function olderFences(): array
	{
		$fences = [];
		foreach ($this->claims as $claim) {
			foreach ($claim->olderResources() as $resource) {
				$fences[$resource] = min($claim->fence, $fences[$resource] ?? $claim->fence);
			}
		}
		ksort($fences, SORT_STRING);
		return $fences;
	}
}
