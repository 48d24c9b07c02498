<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Exception;

/**
 * Makes a list release the locks that it already holds when another one is busy. It never gets past LockedRun.
 *
 * @internal
 */
final class LockBusy extends Exception
{
	public function __construct(public readonly string $lock)
	{
	}
}
