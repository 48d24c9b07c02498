<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Illuminate\Database\Connection;

/**
 * The hooks through which a running lock sees the application's queries and Redis commands.
 *
 * @internal
 */
interface ConnectionHooks
{
	/**
	 * Adds them to Redis, and to those database connections that no event has announced.
	 *
	 * @param array<Connection> $open
	 */
	public function catchUp(array $open): void;
}
