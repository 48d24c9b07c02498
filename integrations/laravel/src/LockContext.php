<?php

declare(strict_types=1);

namespace RedisLock\Laravel;

use RedisLock\Client;

/**
 * What the locks of one store and client share. Setting these on each Lock would slow Cache::lock() down.
 *
 * @internal
 */
final class LockContext
{
	/**
	 * @param array<mixed>|null $state LockConnection::$state when the client was made
	 * @param float $forever the lease, in seconds, of a lock that was given none
	 */
	public function __construct(
		public readonly Client $client,
		public readonly ?array $state,
		public readonly string $cachePrefix,
		public readonly LockConnection $connection,
		public readonly UniqueJobs $uniqueJobs,
		public readonly LiveLocks $liveLocks,
		public readonly float $forever,
		public readonly bool $confirmRelease,
	) {
	}
}
