<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use PDO;
use RedisLock\Pdo\Dialect\Dialect;
use RedisLock\Pdo\Dialect\TenantTag;

/**
 * Builds the statements for a lock's row in the fence table, for one holder. If the holder has a TenantTag, the tokens
 * of other tenants are hidden from it.
 *
 * The statements for such a holder have a long form and a much cheaper short form. If the short check passes, the long
 * check would pass too. If it fails, only the long form can tell a successor from another tenant.
 *
 * A tenant's claim that runs in a separate transaction tries the short form first. That form only raises the token of a
 * row that has the tenant's tag, and then checks that the row has exactly the holder's token. On MySQL and SQLite, the
 * check at the job's commit also tries the short form first. On PostgreSQL, the check at the commit always has the long
 * form, because a failed statement would abort the job's transaction.
 *
 * If the short form fails and the long form succeeds, as when the row has another tag or none, the connection only uses
 * the long form from then on. PostgreSQL logs that one failure.
 *
 * @internal
 */
final class LockRow
{
	public function __construct(private readonly Dialect $dialect, private readonly Claim $claim)
	{
	}

	/** @return list<string> the statements that record the holder's token, and lock the row */
	public function record(bool $short = false): array
	{
		$claim = $this->claim;
		return match (true) {
			$claim->tag === TenantTag::NONE => [$this->dialect->upsert($claim->resource, $claim->fence)],
			$short => [$this->dialect->upsertIfOwn($claim->resource, $claim->fence, $claim->tag)],
			default => $this->dialect->upsertTagged($claim->resource, $claim->fence, $claim->tag),
		};
	}

	/** @return list<string> statements that share-lock the row, and fail unless the holder's token is the largest */
	public function check(bool $short = false): array
	{
		$claim = $this->claim;
		return $short || $claim->tag === TenantTag::NONE
			? [$this->dialect->assertion($claim->resource, "= $claim->fence", lock: true)]
			: $this->dialect->assertionTagged($claim->resource, $claim->fence, $claim->tag);
	}

	/**
	 * Returns the largest token that can reject the holder. Tokens of other tenants do not count.
	 *
	 * @param array{int, int}|null $row a result of Dialect::read() that is still valid
	 */
	public function largest(PDO $pdo, bool $lock, ?array $row = null): int
	{
		$claim = $this->claim;
		[$fence, $checks] = $row ?? $this->dialect->read($pdo, $claim->resource, $lock);
		$isOfOtherTenant = $claim->tag !== TenantTag::NONE
			&& !in_array(TenantTag::in($checks), [TenantTag::NONE, $claim->tag], true);
		if ($fence <= $claim->fence || !$isOfOtherTenant) {
			return $fence;
		}
		return $this->dialect->largest($pdo, TenantTag::ownRows($claim->resource, $claim->tag), $lock);
	}
}
