<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Running;

/**
 * Stands in for the extension's lock in tests and in local development, where the Mutex interface may not exist.
 *
 * @internal
 */
interface LocalLock
{
	public function isHeld(): bool;
}
