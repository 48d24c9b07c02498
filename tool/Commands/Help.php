<?php
declare(strict_types=1);

namespace RedisLock\Tool\Commands;

use RedisLock\Tool\Support\Option;
use RedisLock\Tool\Support\ExitCode;

/** What --help prints. */
final class Help
{
	/** @param array<string, Command> $commands */
	public static function all(array $commands): string
	{
		$text = "usage: redislock COMMAND [OPTION]… [ARGUMENT]…\n\nInspect and release locks, run commands under a "
			. "lock, and check your Redis setup.\n\nCommands:\n";
		foreach ($commands as $command) {
			$text .= self::entry($command->name(), $command->summary(), 15);
		}
		return $text . "\nCommon options:\n" . self::options(Option::common())
			. "\nYou can also set REDISLOCK_SERVERS, REDISLOCK_PREFIX, REDISLOCK_ADMIN_SERVERS and NO_COLOR in the "
			. "environment.\nWithout an option or a variable, redislock.servers and redislock.prefix from php.ini are "
			. "used.\nSECONDS can include a unit: 500ms, 30s, 5m, 2h or 7d.\n\nExit status:\n"
			. self::exitCodes(ExitCode::common())
			. "\nRun `redislock COMMAND --help` for details about a command.\n";
	}

	public static function command(Command $command): string
	{
		$codes = $command->exitCodes() + ExitCode::common();
		ksort($codes);
		return "usage: redislock {$command->name()} {$command->usage()}\n\n" . rtrim($command->description()) . "\n"
			. ($command->options() === [] ? '' : "\nOptions:\n" . self::options($command->options()))
			. "\nCommon options:\n" . self::options(Option::common())
			. "\nExit status:\n" . self::exitCodes($codes);
	}

	/** @param list<Option> $options */
	private static function options(array $options): string
	{
		$text = '';
		foreach ($options as $option) {
			$left = ($option->short === null ? '' : "-$option->short, ") . "--$option->name" . ($option->value === null ? '' : " $option->value");
			$text .= self::entry($left, $option->help, 28);
		}
		return $text;
	}

	/** @param array<int, string> $codes */
	private static function exitCodes(array $codes): string
	{
		return implode(
			'',
			array_map(fn (int $code) => self::entry((string) $code, $codes[$code], 6), array_keys($codes)),
		);
	}

	private static function entry(string $left, string $right, int $column): string
	{
		$lines = explode("\n", wordwrap($right, 98 - $column));
		$first = '  ' . (strlen($left) > $column - 3 ? "$left\n  " . str_repeat(' ', $column - 2) : str_pad($left, $column - 2));
		return $first . implode("\n" . str_repeat(' ', $column), $lines) . "\n";
	}
}
