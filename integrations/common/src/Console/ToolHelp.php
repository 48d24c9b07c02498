<?php

declare(strict_types=1);

namespace RedisLock\Common\Console;

/**
 * The help text of the console command that wraps the CLI. Artisan and bin/console handle --help themselves, so the CLI
 * never sees `redislock ls --help`.
 *
 * @internal
 */
final class ToolHelp
{
	/** @param string $console how the user starts the console, such as "php artisan" */
	public static function text(string $console): string
	{
		$words = array_values((array) ($_SERVER['argv'] ?? []));
		$position = array_search('redislock', $words, true);
		$names = $position === false ? [] : (preg_grep('/^[a-z]/', array_slice($words, $position + 1)) ?: []);
		// A word before the command may be the value of an option, as in `--env prod ls`.
		foreach ($names as $name) {
			$help = ToolProcess::help($name);
			if (str_contains($help, "usage: redislock $name")) {
				return $help;
			}
		}
		return "Run `$console redislock help` to list the commands, or `$console redislock help COMMAND` for details.";
	}
}
