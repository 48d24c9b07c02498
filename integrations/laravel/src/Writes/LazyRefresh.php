<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Foundation\Testing\LazilyRefreshDatabase;
use RedisLock\Laravel\Loss\DatabaseConnections;
use ReflectionClass;
use ReflectionFunction;
use ReflectionProperty;

/**
 * An application's test with LazilyRefreshDatabase migrates at its first query. Inside a job, the migrations would run
 * under the fence, and need the table that they are about to create.
 *
 * @internal
 */
final class LazyRefresh
{
	public static function runNow(): void
	{
		if (!trait_exists(LazilyRefreshDatabase::class, false)) {
			return;
		}
		foreach (DatabaseConnections::open() as $db) {
			// A query would set it off too, but would count among the test's, and connect in tests without the trait.
			foreach ((new ReflectionProperty(Connection::class, 'beforeStartingTransaction'))->getValue($db) as $hook) {
				if (self::isOfTrait($hook)) {
					$hook($db);
				}
			}
		}
	}

	private static function isOfTrait(Closure $hook): bool
	{
		$trait = new ReflectionClass(LazilyRefreshDatabase::class);
		return (new ReflectionFunction($hook))->getFileName() === $trait->getFileName();
	}
}
