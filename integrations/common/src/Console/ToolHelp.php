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
			$help = self::fromTool($name);
			if (str_contains($help, "usage: redislock $name")) {
				return $help;
			}
		}
		return "Run `$console redislock help` to list the commands, or `$console redislock help COMMAND` for details.";
	}

	/** Returns an empty string if the CLI cannot run here. */
	private static function fromTool(string $name): string
	{
		$command = function_exists('proc_open') && function_exists('getenv') ? ToolFiles::command() : null;
		if ($command === null) {
			return '';
		}
		$process = proc_open([...$command, 'help', $name], [['null'], ['pipe', 'w'], ['null']], $pipes);
		if ($process === false) {
			return '';
		}
		$help = rtrim((string) stream_get_contents($pipes[1]));
		return proc_close($process) === 0 ? $help : '';
	}
}
