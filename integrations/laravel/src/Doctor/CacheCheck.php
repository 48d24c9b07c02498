<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Doctor;

use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Config\ConfigReports;
use RedisLock\Laravel\Config\LockConnection;
use RedisLock\Laravel\Config\Settings;

/**
 * The hints of the doctor command about config/cache.php.
 *
 * @internal
 */
final class CacheCheck
{
	/** @return list<array<string, string>> */
	public static function findings(LockStores $stores): array
	{
		$onRedis = Settings::stores('redis', 'redislock');
		$ours = array_map(strval(...), array_keys(Settings::stores('redislock')));
		$hints = [];
		foreach ($ours as $name) {
			$locks = self::database(static fn (): mixed => $stores->get($name)->clientArguments()[0]);
			$isThere = static fn (array $cache): bool => $locks !== null && $locks === self::databaseOfCache($cache);
			$sharing = array_filter($onRedis, $isThere);
			if ($sharing !== []) {
				$cache = reset($sharing);
				$hints[] = self::hint(
					'cache-shares-database',
					sprintf('running cache:clear on the store "%s" deletes the locks of "%s": ', key($sharing), $name)
						. 'they share a Redis database, where a cache entry can also block the lock of the same name',
					sprintf(
						'move only the cache (see docs/laravel-reference.md#moving-the-locks). In config/cache.php, '
							. 'set the lock_connection of "%s" to "%s", and its connection to a new one with an '
							. 'unused database or server',
						key($sharing),
						Settings::name($cache['lock_connection'] ?? $cache['connection'] ?? 'default'),
					),
				);
			}
		}
		$default = (string) config('cache.default');
		if (!in_array($default, $ours, true) && !config('redislock.store') && self::readsCacheDriver()) {
			$hints[] = self::hint(
				'cache-driver',
				"the default store \"$default\" does not use redislock, and config/cache.php reads CACHE_DRIVER",
				lcfirst(ConfigReports::STOP_FIRST)
					. sprintf('set CACHE_DRIVER=%s in .env: CACHE_STORE alone may have no effect', $ours[0] ?? 'redis'),
			);
		}
		return $hints;
	}

	/** As Laravel's file did before version 11. */
	private static function readsCacheDriver(): bool
	{
		$file = config_path('cache.php');
		return is_readable($file) && str_contains(php_strip_whitespace($file), 'CACHE_DRIVER');
	}

	/** @param array<string, mixed> $cache */
	private static function databaseOfCache(array $cache): ?string
	{
		$name = Settings::name($cache['connection'] ?? 'default');
		return self::database(static fn (): mixed =>
			(new LockConnection(app(), $name, null))->clientArguments('')[0]);
	}

	/** @return string|null a server and its database, without login and options; null: a quorum, or unknown */
	private static function database(callable $dsn): ?string
	{
		$dsn = implode(',', (array) Settings::ifValid($dsn));
		if ($dsn === '' || Settings::isQuorum($dsn)) {
			return null;
		}
		[$address, $query] = explode('?', (string) preg_replace('~^.*://([^/]*@)?~', '', $dsn), 2) + [1 => ''];
		parse_str($query, $options);
		[$server, $database] = str_starts_with($address, '/') ? [$address, 0] : explode('/', $address, 2) + [1 => 0];
		$server = preg_replace(['/^localhost(?=:|$)/', '/:6379$/'], ['127.0.0.1', ''], (string) $server);
		return serialize([$server, $options['sentinel'] ?? null, (int) ($options['db'] ?? $database)]);
	}

	/** @return array<string, string> */
	private static function hint(string $id, string $what, string $remedy): array
	{
		return ['id' => $id, 'severity' => 'hint', 'what' => $what, 'remedy' => $remedy];
	}
}
