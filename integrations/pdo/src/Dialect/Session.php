<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Dialect;

/**
 * What the statements of one connection can rely on.
 *
 * @internal
 */
final class Session
{
	/**
	 * @param bool $canBatch one message can hold several statements, and reports the failure of any of them
	 * @param bool $isCluster other nodes know nothing of its row locks, and notice only the rows that it writes
	 */
	public function __construct(public readonly bool $canBatch = true, public readonly bool $isCluster = false)
	{
	}
}
