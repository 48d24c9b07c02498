<?php

declare(strict_types=1);

namespace RedisLock\Worker;

use Closure;

/**
 * Makes one step of taking or releasing a lock and recording that. If the loss of another lock stopped a job in
 * between, this one would stay taken until it expires.
 *
 * @internal
 */
final class Uninterrupted
{
	/**
	 * @template T
	 *
	 * @param Closure(): T $step
	 * @return T
	 */
	public static function run(Closure $step): mixed
	{
		try {
			// No version of the extension interrupts a finally block.
		} finally {
			$result = $step();
		}
		return $result;
	}
}
