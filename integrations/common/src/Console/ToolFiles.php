<?php

declare(strict_types=1);

namespace RedisLock\Common\Console;

use Composer\InstalledVersions;
use ReflectionClass;

/**
 * Finds the files that a console command needs in order to run the CLI.
 *
 * @internal
 */
final class ToolFiles
{
	/** @return list<string>|null the command line that starts the CLI, or null if it is not installed */
	public static function command(): ?array
	{
		// Without Composer's record, this is a clone of redislock, whose root holds the CLI.
		$folder = InstalledVersions::isInstalled('redislock/cli')
			? InstalledVersions::getInstallPath('redislock/cli')
			: dirname(__DIR__, 4);
		$program = "$folder/bin/redislock";
		// This keeps PHP's start-up warnings out of the output. The CLI reports later errors on stderr itself.
		return is_file($program) ? [PHP_BINARY, '-d', 'display_errors=0', $program] : null;
	}

	/** Whether the file that this object's class was loaded from is gone, for example after a deployment. */
	public static function wasSourceDeleted(object $object): bool
	{
		clearstatcache();
		return !is_file((string) (new ReflectionClass($object))->getFileName());
	}
}
