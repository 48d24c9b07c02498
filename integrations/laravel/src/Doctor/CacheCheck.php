<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Doctor;

use Illuminate\Contracts\Redis\Factory;
use Illuminate\Support\Env;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Config\ConfigReports;
use RedisLock\Laravel\Config\LockConnection;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Pdo\Console\Finding;

/**
 * The hints of the doctor command about config/cache.php.
 *
 * @internal
 */
final class CacheCheck
{
	/** @return list<Finding> */
	public static function findings(LockStores $stores): array
	{
		$onRedis = Settings::stores('redis', 'redislock');
		$ours = array_map(strval(...), array_keys(Settings::stores('redislock')));
		$default = (string) config('cache.default');
		// Include the store of Fenced, because Fenced also locks in a store with Laravel's own driver.
		$ofFenced = array_intersect([Settings::name(config('redislock.store') ?: $default)], array_keys($onRedis));
		$hints = [];
		foreach (array_unique([...$ours, ...$ofFenced]) as $name) {
			$locks = self::database(static fn (): mixed => $stores->peek($name)?->clientArguments()[0]);
			$isThere = static fn (array $cache): bool => $locks !== null && $locks === self::databaseOfCache($cache);
			$sharing = array_filter($onRedis, $isThere);
			if ($sharing !== []) {
				$cache = reset($sharing);
				$hints[] = new Finding(
					'cache-shares-database',
					'hint',
					sprintf('running cache:clear on the store "%s" deletes the locks of "%s": ', key($sharing), $name)
						. 'they share a Redis database, where a cache entry can also block the lock of the same name',
					sprintf(
						'move only the cache (see docs/laravel/rollouts.md#moving-the-locks). In config/cache.php, '
							. 'set the lock_connection of "%s" to "%s", and its connection to a new one with an '
							. 'unused database or server',
						key($sharing),
						Settings::name($cache['lock_connection'] ?? $cache['connection'] ?? 'default'),
					),
				);
			}
		}
		$chosen = Env::get('CACHE_STORE');
		if (!in_array($default, $ours, true) && !config('redislock.store') && in_array($chosen, $ours, true)) {
			// Point out the old variable: config/cache.php read CACHE_DRIVER before Laravel 11.
			$hints[] = new Finding(
				'cache-driver',
				'hint',
				"the default store \"$default\" does not use redislock, although CACHE_STORE is \"$chosen\"",
				lcfirst(ConfigReports::STOP_FIRST)
					. "set the variable that config/cache.php reads, such as CACHE_DRIVER, to $chosen in .env",
			);
		}
		return $hints;
	}

	/** @param array<string, mixed> $cache */
	private static function databaseOfCache(array $cache): ?string
	{
		$name = Settings::name($cache['connection'] ?? 'default');
		return self::database(static fn (): mixed =>
			(new LockConnection(app(Factory::class), $name, null))->clientArguments('')[0]);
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
		$server = preg_replace(['/^(localhost|\[::1\])(?=:|$)/i', '/:6379$/'], ['127.0.0.1', ''], (string) $server);
		return serialize([$server, $options['sentinel'] ?? null, (int) ($options['db'] ?? $database)]);
	}
}
