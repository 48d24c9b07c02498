<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

use Error;
use RedisLock;
use RedisLock\Client;
use RedisLock\LockProvider;
use RedisLock\MutexFactory;
use RedisLock\Polyfill\Version;
use ReflectionMethod;

/**
 * What the locks of this PHP can do. They come from the extension or from the polyfill, or are missing.
 *
 * @internal
 */
final class Capabilities
{
	private const MAJOR_VERSION = 2;

	/** Whether the extension or the polyfill is installed. Code that takes no lock must work without either. */
	public static function hasLocks(): bool
	{
		return class_exists(RedisLock::class);
	}

	/**
	 * Composer cannot check this, because a server's extension may differ from the one that Composer saw.
	 *
	 * @throws Error if the locks belong to another major version. Symfony's Lock would hide an Exception's message
	 */
	public static function checkVersion(): void
	{
		$extension = phpversion('redislock');
		$version = $extension ?: (class_exists(Version::class) ? Version::NUMBER : '1.x');
		if ((int) $version === self::MAJOR_VERSION || !self::hasLocks()) {
			return;
		}
		throw new Error(sprintf(
			'The Composer packages of redislock %d need its %s in the same major version, but this PHP (%s) has %s. '
				. '%s, and restart PHP-FPM and the workers.',
			self::MAJOR_VERSION,
			$extension === false ? 'polyfill' : 'extension',
			PHP_SAPI,
			$version,
			$extension === false ? "Run composer update 'redislock/*'" : 'Install the matching extension',
		));
	}

	/** Whether leases are renewed in the background. The polyfill instead makes one lease last for all of renewFor. */
	public static function renews(bool $withLogin = false): bool
	{
		return extension_loaded('redislock') && !($withLogin && phpversion('redislock') === '1.0.0');
	}

	/** Whether Client takes the fenceRetention argument, which was added in 1.2. */
	public static function takesFenceRetention(): bool
	{
		return (new ReflectionMethod(Client::class, '__construct'))->getNumberOfParameters() >= 8;
	}

	/** @return array{label?: string|null} to unpack into lock() or semaphore(). Version 1.0 has no such argument */
	public static function label(MutexFactory $client, ?string $label): array
	{
		return $client instanceof LockProvider ? ['label' => $label] : [];
	}

	/** @return array<string, mixed> with the holder's details, which version 1.0 does not have */
	public static function inspect(MutexFactory $client, string $name): array
	{
		return $client instanceof LockProvider ? $client->inspect($name, details: true) : $client->inspect($name);
	}
}
