<?php

declare(strict_types=1);

namespace RedisLock\Tests\Support;

use Closure;

/** What a PHPUnit process shares with the processes that its tests start. */
final class Environment
{
	/** @param array<string, string> $variables */
	public static function export(array $variables): void
	{
		foreach ($variables as $name => $value) {
			putenv("$name=$value");
			$_ENV[$name] = $_SERVER[$name] = $value;
		}
	}

	/** Unlike a shutdown function, this does not run in a forked child. */
	public static function atExit(Closure $cleanUp): void
	{
		$parent = getmypid();
		register_shutdown_function(static fn () => getmypid() === $parent ? $cleanUp() : null);
	}

	/**
	 * Names each extension instead of using php.ini, because some tests remove redislock from this command.
	 *
	 * @return list<string> a PHP with the same extensions as this one, except for a debugger
	 */
	public static function php(): array
	{
		preg_match_all('~ (/.*/(\w+)\.so)$~m', (string) file_get_contents('/proc/self/maps'), $matches);
		$files = array_combine($matches[2], $matches[1]);
		$command = [PHP_BINARY, '-n'];
		foreach (array_map(strtolower(...), get_loaded_extensions()) as $name) {
			if (isset($files[$name]) && $name !== 'xdebug') {
				array_push($command, '-d', "extension=$files[$name]");
			}
		}
		return [...$command, '-d', 'display_errors=stderr', '-d', 'error_reporting=-1'];
	}
}
