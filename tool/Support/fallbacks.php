<?php
declare(strict_types=1);

/*
 * Stand-ins for functions that shared hosts disable, and that the tool can do without. PHP lets a program declare a
 * function that disable_functions has removed. None of them does what the host has forbidden.
 */

if (!function_exists('ini_set')) {
	/** @phpstan-ignore return.unusedType (PHPStan takes this signature for every call, so it is that of PHP) */
	function ini_set(string $option, string $value): string|false
	{
		return false;
	}
}

if (!function_exists('set_time_limit')) {
	function set_time_limit(int $seconds): false
	{
		return false;
	}
}

if (!function_exists('cli_set_process_title')) {
	function cli_set_process_title(string $title): false
	{
		return false;
	}
}

if (!function_exists('getenv')) {
	function getenv(string $name): string|false
	{
		return is_string($_SERVER[$name] ?? null) ? $_SERVER[$name] : false;
	}
}
