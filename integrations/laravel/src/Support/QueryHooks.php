<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Support;

use Illuminate\Database\Connection;

/**
 * Lets code see the statements of all connections for a while. Laravel cannot remove a callback from a connection.
 *
 * @internal
 */
final class QueryHooks
{
	/** @var array<class-string, callable(Connection, string): void> by their owners, which also remove them */
	public static array $active = [];
}
