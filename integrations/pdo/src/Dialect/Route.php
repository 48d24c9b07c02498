<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Dialect;

/**
 * Where the statements of one connection arrive.
 *
 * @internal
 */
final class Route
{
	/**
	 * @param string $schema what an unqualified table name is looked up in. A failover leaves it as it is
	 * @param bool $readsReplica a proxy sends plain reads to a replica
	 */
	public function __construct(public readonly string $schema, public readonly bool $readsReplica)
	{
	}
}
