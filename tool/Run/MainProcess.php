<?php

declare(strict_types=1);

namespace RedisLock\Tool\Run;

/** Tells whether a container or a service ends when this process exits, which kills all of its other processes. */
final class MainProcess
{
	/**
	 * An init process ends with its child. So does a wrapper such as timeout(1) or Artisan, which we recognize because
	 * its own arguments end with the job's command. Any other caller may have further steps to run.
	 *
	 * @param list<string> $command the job's command and its arguments
	 */
	public static function endsWithUs(#[\SensitiveParameter] array $command): bool
	{
		$tail = "\0" . implode("\0", $command) . "\0";
		$process = posix_getpid();
		$parent = posix_getppid();
		// systemd puts the ID of the process that it has started into this variable.
		while ($process !== 1 && $parent !== 1 && (string) $process !== getenv('SYSTEMD_EXEC_PID')) {
			if (!str_ends_with((string) @file_get_contents("/proc/$parent/cmdline"), $tail)) {
				return false;
			}
			$process = $parent;
			$parent = Job::status($process)['parent'] ?? 0;
		}
		return true;
	}
}
