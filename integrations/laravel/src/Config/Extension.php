<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Config;

use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Host;
use RuntimeException;

/**
 * The PHP extension, which may be missing: on the machine of a colleague, in CI, in a PHP-FPM that was not restarted. What
 * takes no lock works there. So code that also runs without a lock takes the limits from here, and code that takes a lock
 * calls need() first.
 *
 * @internal
 */
final class Extension
{
	/** As RedisLock::MAX_TTL. */
	public const MAX_TTL = 2678400.0;

	/** As RedisLock::MAX_WAIT. */
	public const MAX_WAIT = 86400.0;

	/** As RedisLock::MAX_NAME_LENGTH. */
	public const MAX_NAME_LENGTH = 1024;

	/** The most permits of a semaphore. */
	public const MAX_PERMITS = 1000;

	/** @throws RuntimeException if this PHP has not loaded the extension */
	public static function need(): void
	{
		Capabilities::checkVersion();
		if (!Capabilities::hasLocks()) {
			throw new RuntimeException(sprintf(
				'Locks need the PHP extension "redislock", but it is not loaded (%s %s, %s). Install it as described '
					. 'in redislock\'s docs/install.md, and add "extension=redislock" to php.ini. If "php --ri '
					. 'redislock" already finds it, restart PHP-FPM and the workers. If you cannot install extensions, '
					. 'run: composer require redislock/polyfill',
				PHP_SAPI,
				PHP_VERSION,
				Host::iniFile() ?: 'without a php.ini',
			));
		}
	}
}
