<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

/**
 * What the functions that a query calls may do.
 *
 * @internal
 */
enum CallEffect
{
	case Reads;

	case Writes;

	/** They may write, and a check afterwards could be too late, or could look at another schema's fence table. */
	case WritesAfterCheck;
}
