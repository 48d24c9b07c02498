<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Config;

/**
 * The sentinels of a phpredis connection. Laravel has no form of its own for them: each package that teaches phpredis to
 * ask Sentinel has another.
 *
 * @internal
 */
final class SentinelSettings
{
	private const PORT = 26379;

	/**
	 * @param string $service the name that the sentinels have for the master
	 * @param list<array<string, mixed>> $nodes the sentinels, each in the form of an ordinary connection
	 */
	private function __construct(public readonly string $service, public readonly array $nodes)
	{
	}

	/**
	 * @param string $client database.redis.client
	 * @param array<mixed> $connection
	 * @return self|null null: this connection does not ask Sentinel
	 */
	public static function of(string $client, array $connection): ?self
	{
		// Some applications have one connection for both, and choose by the client.
		if ($client === 'phpredis' || $client === 'predis') {
			return null;
		}
		if (isset($connection['sentinel_host']) || isset($connection['sentinel_hosts'])) {
			return self::withPrefixedKeys($connection);
		}
		return isset($connection['sentinel']) || isset($connection['sentinels']) ? self::withKeysOfTheirOwn($connection) : null;
	}

	/**
	 * As namoshek/laravel-redis-sentinel has it, and those that come from it.
	 *
	 * @param array<mixed> $connection
	 */
	private static function withPrefixedKeys(array $connection): self
	{
		$all = [
			'port' => $connection['sentinel_port'] ?? self::PORT,
			'username' => $connection['sentinel_username'] ?? null,
			'password' => $connection['sentinel_password'] ?? null,
			'ssl' => $connection['sentinel_ssl'] ?? null,
		];
		$nodes = $connection['sentinel_hosts'] ?? [['host' => $connection['sentinel_host']]];
		return new self((string) ($connection['sentinel_service'] ?? 'mymaster'), array_map(static fn (array $node) => $node + $all, array_values($nodes)));
	}

	/**
	 * As goopil/laravel-redis-sentinel has it.
	 *
	 * @param array<mixed> $connection
	 */
	private static function withKeysOfTheirOwn(array $connection): self
	{
		$sentinel = (array) ($connection['sentinel'] ?? []);
		$all = [
			'port' => $sentinel['port'] ?? self::PORT,
			'password' => $sentinel['password'] ?? $connection['password'] ?? null,
			'scheme' => isset($sentinel['ssl']) ? 'tls' : 'tcp',
			'ssl' => $sentinel['ssl'] ?? null,
		];
		$nodes = $connection['sentinels'] ?? [['host' => $sentinel['host'] ?? '']];
		return new self((string) ($sentinel['service'] ?? $connection['service'] ?? ''), array_map(static fn (array $node) => $node + $all, array_values($nodes)));
	}
}
