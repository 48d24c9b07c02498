<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use RedisLock\Client;
use RedisLock\Laravel\Config\LockConnection;
use RedisLock\Laravel\Unique\UniqueJobs;

/**
 * What a lock needs of its store.
 *
 * @internal
 */
final class LockContext
{
	/** @param float $forever the lease, in seconds, of a lock that was given none */
	public function __construct(
		public readonly Client $client,
		public readonly string $cachePrefix,
		public readonly LockConnection $connection,
		public readonly UniqueJobs $uniqueJobs,
		public readonly LiveLocks $liveLocks,
		public readonly float $forever,
		public readonly bool $confirmRelease,
	) {
	}
}
