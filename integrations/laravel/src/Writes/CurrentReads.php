<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use PDO;
use RedisLock\Pdo\Writes\Scope;

/**
 * Knows the sessions whose queries must be locking reads at the moment, as OldSnapshot has decided.
 *
 * @internal
 */
final class CurrentReads
{
	/** @var array<int, array{Scope, array<string, PDO>}> for each running lock, the transactions that preceded it */
	private static array $locks = [];

	/** @param array<string, PDO> $pdos by the name of their connection */
	public static function during(Scope $scope, array $pdos, Closure $work): mixed
	{
		self::$locks[spl_object_id($scope)] = [$scope, $pdos];
		try {
			return $work();
		} finally {
			unset(self::$locks[spl_object_id($scope)]);
		}
	}

	/** Returns the SQL to send instead. */
	public static function of(PDO $pdo, string $sql): string
	{
		foreach (self::$locks as [$scope, $pdos]) {
			$name = array_search($pdo, $pdos, true);
			if ($name !== false && in_array($scope, Scope::on((string) $name), true)) {
				return LockingRead::of($sql, hasEscapes: str_contains((string) $pdo->quote('\\'), '\\\\'));
			}
		}
		return $sql;
	}
}
