<?php
declare(strict_types=1);

namespace RedisLock\Pdo;

use RedisLock\Pdo\Writes\Scope;

/**
 * Lets a job with fenced writes make a write even after another job has taken over its lock, such as an audit entry.
 */
final class Unfenced
{
	/**
	 * Runs $work without checking the fencing token, and returns its result. A transaction that also contains fenced
	 * writes is still rejected as a whole.
	 *
	 * @template T
	 * @param callable(): T $work
	 * @return T
	 */
	public static function run(callable $work): mixed
	{
		$scope = Scope::openUnfenced();
		try {
			return $work();
		} finally {
			$scope->close();
		}
	}
}
