<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Table;

/**
 * The bounds of the fence table's rows. FenceGuard and CleanUp publish and explain them.
 *
 * @internal
 */
final class Limits
{
	public const MAX_RESOURCE_LENGTH = 1024;

	public const MAX_FENCE = 9_007_199_254_740_991;

	public const MIN_KEEP = 3600.0;
}
