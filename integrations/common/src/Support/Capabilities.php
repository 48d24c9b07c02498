<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

use RedisLock;
use RedisLock\Client;
use RedisLock\LockProvider;
use RedisLock\MutexFactory;
use ReflectionMethod;

/**
 * What the locks of this PHP can do. They come from any version of the extension or of the polyfill, or are missing.
 *
 * @internal
 */
final class Capabilities
{
	/** Whether the extension or the polyfill is installed. Code that takes no lock must work without either. */
	public static function hasLocks(): bool
	{
		return class_exists(RedisLock::class);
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
