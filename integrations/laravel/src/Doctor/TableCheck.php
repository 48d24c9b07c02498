<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Doctor;

use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Writes\Databases;
use RedisLock\Pdo\Console\Diagnosis;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Pdo\FenceGuard;

/**
 * Examines the fence table on each connection of redislock.fence_connections, or else on the default connection.
 *
 * @internal
 */
final class TableCheck
{
	/** @return list<Finding> */
	public static function findings(): array
	{
		$listed = (array) config('redislock.fence_connections');
		$findings = [];
		foreach (array_unique($listed ?: [(string) config('database.default')]) as $name) {
			array_push($findings, ...self::examine($name, isListed: $listed !== []));
		}
		return $findings;
	}

	/** @return list<Finding> */
	private static function examine(string $name, bool $isListed): array
	{
		if (Databases::awaitsTenant($name)) {
			return [new Finding(
				'fence-table-unreachable',
				'hint',
				'this connection was not checked, because it exists only inside a tenant',
				'run this command for your tenants too, because each of them needs the fence table',
				"database $name",
			)];
		}
		// With neither the setting nor the table, the application may only use the cache driver.
		$isRequired = $isListed || self::exists($name);
		$connect = static fn (): array =>
			[DB::connection($name)->getPdo(), Databases::fenceTable(DB::connection($name))];
		return (new Diagnosis($isRequired, Databases::HOW_TO_CREATE))->examine($name, $connect);
	}

	/** @param string|null $name null: the default connection */
	public static function exists(?string $name = null): bool
	{
		$find = static fn (): bool => DB::connection($name)->getSchemaBuilder()->hasTable(FenceGuard::DEFAULT_TABLE);
		return rescue($find, false, report: false);
	}
}
