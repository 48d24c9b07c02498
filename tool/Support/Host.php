<?php
declare(strict_types=1);

namespace RedisLock\Tool\Support;

/** Finds out what disable_functions and open_basedir prevent the tool from doing. */
final class Host
{
	/** @throws Stop unless PHP has all these functions */
	public static function need(string $command, string ...$functions): void
	{
		$missing = array_filter($functions, fn (string $name): bool => !function_exists($name));
		if ($missing !== []) {
			throw new Stop("$command needs " . self::remedy(...$missing), ExitCode::CONFIG);
		}
	}

	/** @throws Stop if PHP has thrown this error for lack of a function */
	public static function explain(string $command, \Error $error): void
	{
		if (preg_match('/^Call to undefined function (?:.*\\\\)?(\w+)\(\)$/', $error->getMessage(), $found) === 1) {
			self::need($command, $found[1]);
		}
	}

	public static function hidesFiles(): bool
	{
		return (string) ini_get('open_basedir') !== '';
	}

	private static function remedy(string ...$missing): string
	{
		$disabled = array_intersect($missing, preg_split('/[\s,]+/', (string) ini_get('disable_functions')) ?: []);
		if ($disabled !== []) {
			return implode(', ', $disabled) . ', which you must remove from disable_functions in php.ini';
		}
		$extension = explode('_', $missing[0])[0];
		return in_array($extension, ['pcntl', 'posix'], true) && !extension_loaded($extension)
			? "the PHP extension $extension"
			: implode(', ', $missing) . ', which this PHP build does not provide';
	}
}
