<?php
declare(strict_types=1);

namespace RedisLock\Pdo;

use RedisLock\Pdo\Writes\Scope;

/** For the writes that a job with fenceWrites may make even after it was overtaken, such as an audit entry. */
final class Unfenced
{
	/**
	 * A transaction that also holds fenced writes is still refused as a whole.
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
