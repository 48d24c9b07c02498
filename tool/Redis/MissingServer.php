<?php

declare(strict_types=1);

namespace RedisLock\Tool\Redis;

use RedisLock\Tool\Support\IniFolders;

/** Tells the user where to configure the Redis server if this process has none. */
final class MissingServer
{
	public static function remedy(): string
	{
		// Prefer the extension's own file, which on Debian is a link that the CLI and PHP-FPM share.
		$own = preg_grep('~redislock\.ini$~', IniFolders::files()) ?: [];
		$file = ($own === [] ? php_ini_loaded_file() : realpath(reset($own))) ?: 'php.ini';
		return "Add redislock.servers = \"redis://HOST:6379\" to $file, with the same HOST on every machine. "
			. 'In a crontab, you can instead add the line REDISLOCK_SERVERS=redis://HOST:6379 above the job.';
	}
}
