<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Config;

use Illuminate\Contracts\Config\Repository;
use InvalidArgumentException;

/**
 * The key prefixes that the application had before its own code ran. These prefixes come from APP_NAME and Laravel's
 * version, so they do not identify a tenant, or say whose data a job changes.
 *
 * A prefix that a service provider sets counts as a tenant's, unless that provider registers before ours, or
 * config:cache has stored the prefix.
 *
 * @internal
 */
final class ConfiguredPrefixes
{
	/** @var array<string, mixed> config/cache.php */
	private readonly array $cache;

	/** @var array<string, mixed> database.redis */
	private readonly array $redis;

	/** @var array<string, list<string>> the whole prefixes of locks, by Redis connection */
	private array $prefixes = [];

	public function __construct(Repository $config)
	{
		$this->cache = (array) $config->get('cache');
		$this->redis = (array) $config->get('database.redis');
	}

	/** @param string $lockPrefix the Redis connection's prefix, followed by a cache store's prefix */
	public function has(string $lockPrefix, string $connection): bool
	{
		return in_array($lockPrefix, $this->prefixes[$connection] ??= $this->on($connection), true);
	}

	/** @return list<string> */
	private function on(string $connection): array
	{
		try {
			$start = ConnectionSettings::of($this->redis, $connection)->prefix();
		} catch (InvalidArgumentException) {
			// Use the prefix that all connections inherit, because a provider has added this connection later.
			$start = $this->redis['options']['prefix'] ?? '';
		}
		$ends = [$this->cache['prefix'] ?? '', ...array_column((array) ($this->cache['stores'] ?? []), 'prefix')];
		return array_map(static fn (mixed $end): string => $start . $end, $ends);
	}
}
