<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Table;

use PDOException;
use RedisLock\Pdo\Dialect\TenantTag;
use ValueError;

/**
 * The row that records an id of once() in the fence table. This is stored data.
 *
 * @internal
 */
final class IdRow
{
	/** No version of the extension accepts a lock name with "}:redislock:" in it. */
	public const PREFIX = '}:redislock:once:';

	public const MAX_ID_LENGTH = 1024;

	/** The 9th of September 2001 in microseconds. No fence of redislock is below, and no counter gets there. */
	public const FIRST_TIME = 1_000_000_000_000_000;

	private readonly string $resource;

	/**
	 * The value of the "fence" column, or null for the database's time. It must be a timestamp, because every version
	 * of CleanUp uses that column to find old rows, and refuses a table with other numbers.
	 */
	private readonly ?int $time;

	/**
	 * A random value for the "checks" column. It tells our own row from one that another worker has inserted after our
	 * rollback. It is positive, unlike the Unfinished flag that may replace it.
	 */
	private readonly int $nonce;

	public function __construct(public readonly string $id, ?int $fence, ?string $prefix = null)
	{
		if ($id === '' || strlen($id) > self::MAX_ID_LENGTH) {
			throw new ValueError('The once() ID must be 1 to ' . self::MAX_ID_LENGTH . ' bytes, not ' . strlen($id));
		}
		$this->resource = self::PREFIX . hash('sha256', $prefix === null ? ":$id" : strlen($prefix) . ":$prefix:$id");
		// Never this machine's clock. A slow one would get the id deleted, and a fast one would let the floor rise.
		$this->time = $fence !== null && $fence >= self::FIRST_TIME ? $fence : null;
		$this->nonce = random_int(1, PHP_INT_MAX >> 1);
	}

	/**
	 * Returns a key for a lock's row that cannot collide with the row of an ID or a tenant. This is needed because
	 * Symfony and FenceGuard accept names that the extension refuses.
	 */
	public static function avoid(string $resource): string
	{
		$isOfId = str_starts_with($resource, self::PREFIX) && strlen($resource) === strlen(self::PREFIX) + 64;
		$isOfTenant = str_starts_with($resource, TenantTag::ROW_PREFIX);
		return $isOfId || $isOfTenant ? 'sha256:' . hash('sha256', $resource) : $resource;
	}

	/** Records the ID in the open transaction. Returns false if it was already recorded. */
	public function insert(RawConnection $raw): bool
	{
		try {
			return $raw->withRights(
				fn () => $raw->dialect->insert($raw->pdo(), $this->resource, $this->time, $this->nonce),
			);
		} catch (PDOException $problem) {
			// The table may be missing. Without a lock, no earlier claim would have noticed that.
			throw $raw->missingOr($problem);
		}
	}

	/** Whether the row that this object inserted still exists. */
	public function exists(RawConnection $raw): bool
	{
		return $raw->withRights(fn () => $raw->dialect->has($raw->pdo(), $this->resource, $this->nonce));
	}

	/** Flags the row that this object inserted as unfinished, if it still exists. */
	public function mark(RawConnection $raw, Unfinished $cause): void
	{
		$raw->withRights(
			fn () => $raw->dialect->replaceChecks($raw->pdo(), $this->resource, $this->nonce, $cause->value),
		);
	}

	/** Returns the row, whoever has inserted it. */
	public function read(RawConnection $raw): ?RecordedId
	{
		try {
			$row = $raw->withRights(fn () => $raw->dialect->row($raw->pdo(), $this->resource));
		} catch (PDOException $problem) {
			throw $raw->missingOr($problem);
		}
		return $row === null ? null : new RecordedId(...$row, isOnlyPrefix: IdText::isOnlyPrefix($this->id));
	}

	/** Clears the mark. False if the row has changed since it was read. */
	public function resolve(RawConnection $raw, RecordedId $read): bool
	{
		return $raw->dialect->replaceChecks($raw->pdo(), $this->resource, $read->checks, $this->nonce, $read->time);
	}

	/** Deletes the id. False if the row has changed since it was read. */
	public function forget(RawConnection $raw, RecordedId $read): bool
	{
		return $raw->dialect->deleteIfUnchanged($raw->pdo(), $this->resource, $read->time, $read->checks);
	}
}
