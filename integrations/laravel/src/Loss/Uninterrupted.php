<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Loss;

use Closure;

/**
 * Makes one step of taking or releasing a lock and recording that. The loss of another lock must not stop a job in
 * between, or this one would stay taken until it expires.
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
			// Every version of the extension lets a finally block finish.
		} finally {
			$result = $step();
		}
		return $result;
	}
}
