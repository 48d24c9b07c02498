<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

/**
 * Functions that shared hosts put in disable_functions. A lock must work without them.
 *
 * @internal
 */
final class Host
{
	/** Returns the process ID, or 0 if both functions are disabled. Such hosts also disable pcntl_fork(). */
	public static function processId(): int
	{
		return function_exists('getmypid') ? (int) getmypid() : (function_exists('posix_getpid') ? posix_getpid() : 0);
	}

	/** As getenv(). */
	public static function variable(string $name): string|false
	{
		$value = function_exists('getenv') ? getenv($name) : $_SERVER[$name] ?? false;
		return is_string($value) ? $value : false;
	}

	/** As get_cfg_var(). */
	public static function configured(string $name): string|false
	{
		$value = function_exists('get_cfg_var') ? get_cfg_var($name) : false;
		return is_string($value) ? $value : false;
	}

	/** As php_ini_loaded_file(). */
	public static function iniFile(): string|false
	{
		return function_exists('php_ini_loaded_file') ? php_ini_loaded_file() : '?';
	}
}
