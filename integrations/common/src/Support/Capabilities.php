<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

use Error;
use RedisLock;
use RedisLock\Polyfill\Version;

/**
 * What the locks of this PHP can do. They come from the extension or from the polyfill, or are missing.
 *
 * @internal
 */
final class Capabilities
{
	private const MAJOR_VERSION = 3;

	/** Whether the extension or the polyfill is installed. Code that takes no lock must work without either. */
	public static function hasLocks(): bool
	{
		return class_exists(RedisLock::class);
	}

	/**
	 * Composer cannot check this, because a server's extension may differ from the one that Composer saw.
	 *
	 * @throws Error if the locks are of the wrong version. Symfony's Lock would hide an Exception's message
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
	public static function renews(): bool
	{
		return extension_loaded('redislock');
	}
}
