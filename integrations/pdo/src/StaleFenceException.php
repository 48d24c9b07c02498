<?php
declare(strict_types=1);

namespace RedisLock\Pdo;

use RuntimeException;

/**
 * The database has rejected this fencing token. Usually a newer holder has recorded a larger one. A token is also
 * rejected without a newer holder if it is older than the cut-off of a clean-up, or if the database has lost the commit
 * that recorded it. Fenced also throws this if Redis shows that somebody has taken its lock. Roll back, and acquire the
 * lock again before you retry.
 */
final class StaleFenceException extends RuntimeException
{
	/** @internal Microseconds by which a fence may be ahead of this machine's clock without counting as in the future. */
	public const CLOCK_TOLERANCE = 60_000_000;

	/**
	 * @param string $resource the resource, as it was given to the guard
	 * @param int $fence the fence that was refused
	 * @param int $largest the largest one that the database knows of
	 */
	public function __construct(
		public readonly string $resource,
		public readonly int $fence,
		public readonly int $largest,
	) {
		$shown = $this->shownResource();
		parent::__construct("Fence $fence is stale for \"$shown\": the database has recorded fencing token $largest, "
			. 'so this operation was rejected' . $this->cause());
	}

	/** @internal For a holder that the database does not know, or a forced release. */
	public static function ofTakeover(string $resource, int $fence, int $latest): self
	{
		$stale = new self($resource, $fence, $latest);
		$stale->message = "Fence $fence is stale for \"{$stale->shownResource()}\": Redis has issued fencing token $latest, "
			. 'so this operation was rejected. Somebody else has acquired the lock, or has released it by force';
		return $stale;
	}

	private function shownResource(): string
	{
		// A resource may hold any bytes, and a message goes to logs and terminals. Its length is limited for the same
		// reason; the property has all of it.
		return addcslashes(substr($this->resource, 0, 100), "\0..\37\"\\\177..\377") . (strlen($this->resource) > 100 ? '…' : '');
	}

	private function cause(): string
	{
		if ($this->largest < $this->fence) {
			return '. The token that this lock holder recorded is missing: the fence table was emptied, '
				. 'or the database failed over';
		}
		if ($this->largest - max($this->fence, time() * 1_000_000) <= self::CLOCK_TOLERANCE) {
			return '. Another worker has probably taken over the lock. Or a deployment with another key prefix shares '
				. 'this fence table: see docs/reference/fenced-writes.md#separate-rows-and-ids for fence_by_prefix';
		}
		return sprintf(
			". The recorded token lies in the future (%s UTC), probably because the Redis server's clock was once "
				. 'ahead. Every lock holder will be rejected until then. To fix this, '
				. 'run the following with the name of the lock: redislock raise-fence NAME %d',
			gmdate('Y-m-d H:i', intdiv($this->largest, 1_000_000)),
			$this->largest,
		);
	}
}
