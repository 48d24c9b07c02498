<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Console;

use RedisLock;

/**
 * Our section of `php artisan about`. It only reads settings, so it also works if they are wrong or Redis is down.
 *
 * @internal
 */
final class AboutSection
{
	/** @return array<string, string> */
	public function __invoke(): array
	{
		$store = config('redislock.store') ?: config('cache.default');
		$connections = (array) config('redislock.fence_connections') ?: [config('database.default')];
		return [
			'Extension' => phpversion('redislock') ?: (class_exists(RedisLock::class) ? 'polyfill' : 'not loaded'),
			'Store' => (string) $store,
			'Store Driver' => (string) config("cache.stores.$store.driver", 'none'),
			'Fenced Connections' => implode(', ', array_filter($connections, is_string(...))),
		];
	}
}
