<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

use Closure;

/**
 * Runs a step that must not be interrupted, such as acquiring or releasing a lock and recording that. If the loss of
 * another lock stopped the job halfway, this lock would stay held until it expires.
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
