<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

/**
 * As LockRow, for the locks of one plain call, which have neither a tenant nor older rows. Each step is one statement
 * for all their rows, and locks them in the order of Claim::sorted().
 *
 * @internal
 */
final class LockRows
{
	/** @var array<array-key, int> by resource */
	private readonly array $fences;

	/** @param array<Claim> $claims */
	public function __construct(private readonly RawConnection $raw, array $claims)
	{
		$fences = array_column($claims, 'fence', 'resource');
		ksort($fences, SORT_STRING);
		$this->fences = $fences;
	}

	/** @return list<string> the statements that record the tokens, and fail unless those are the largest */
	public function claim(): array
	{
		$dialect = $this->raw->dialect;
		$touch = $this->raw->session()->isCluster ? [$dialect->touchAll($this->fences)] : [];
		return [$dialect->upsertAll($this->fences), ...$touch, $dialect->assertionOfAll($this->fences)];
	}

	/** @return list<string> as Checks::ofPlainCall() */
	public function check(): array
	{
		$dialect = $this->raw->dialect;
		// On MySQL, each commit counts in its rows.
		$touch = $this->raw->driver === 'mysql' ? [$dialect->touchAll($this->fences)] : [];
		return [...$touch, $dialect->assertionAsWriter($this->fences)];
	}
}
