<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

/**
 * What LiveLocks asks of a lock of this process.
 *
 * @internal
 */
interface LiveLock
{
	public function isHeldAs(string $name): bool;

	/** Releases the lock if nobody else knows its owner, so that only this object can. */
	public function releaseIfPrivate(): void;
}
