<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

use RedisLock\RedisLockError;
use ValueError;

/**
 * Refuses a missing server, and the default prefix if there is a sign that the user meant another.
 *
 * @internal
 */
final class SettingChecks
{
	/** @var ?list<string> */
	private static ?array $unknown = null;

	public static function refuseMissingServer(): never
	{
		throw new RedisLockError('No Redis server is set for locks. ' . (function_exists('get_cfg_var')
			? 'Add redislock.servers = "redis://HOST:6379" to php.ini, with the same HOST on every machine, and '
				. 'restart PHP. If you cannot edit that file, pass the DSN to RedisLock\Client'
			: 'The polyfill cannot read php.ini, because this host has disabled get_cfg_var(). Pass the DSN to '
				. "RedisLock\\Client, as in new RedisLock\\Client('redis://HOST:6379')"));
	}

	public static function defaultPrefix(): string
	{
		if (!function_exists('get_cfg_var') && in_array('redislock.prefix', self::namesInFiles(), true)) {
			throw new ValueError('The polyfill cannot read redislock.prefix from php.ini, because this host has '
				. 'disabled get_cfg_var(). Pass the value to RedisLock\Client');
		}
		foreach (preg_grep('~pref|fix~i', self::unknownNames()) ?: [] as $name) {
			throw new ValueError("php.ini has the unknown setting $name and names no prefix, so locks would get the "
				. 'default prefix. Correct that name, or add redislock.prefix = "PREFIX"');
		}
		return 'redislock:';
	}

	/** @return list<string> */
	private static function unknownNames(): array
	{
		// The files may be hidden or have changed, so PHP is asked about each name.
		// After a colon in place of "=", the name includes the start of the value, which may hold a password.
		return self::$unknown ??= preg_replace('~[^\w.-].*~s', '...', array_values(array_filter(
			self::namesInFiles(),
			static fn (string $name): bool => $name !== 'redislock.prefix' && Host::configured($name) !== false,
		)));
	}

	/**
	 * PHP cannot list the names in its configuration, so this reads the files.
	 *
	 * @return list<string>
	 */
	private static function namesInFiles(): array
	{
		$needed = ['php_ini_loaded_file', 'php_ini_scanned_files', 'file_get_contents'];
		array_push($needed, 'set_error_handler', 'restore_error_handler');
		if (array_filter($needed, function_exists(...)) !== $needed) {
			return [];
		}
		$files = [php_ini_loaded_file(), ...explode(",\n", trim((string) php_ini_scanned_files()))];
		// An error handler may ignore @, and open_basedir usually hides these files.
		set_error_handler(static fn (): bool => true);
		try {
			$text = implode("\n", array_map(file_get_contents(...), array_filter($files)));
		} finally {
			restore_error_handler();
		}
		preg_match_all('~^(?:\xef\xbb\xbf)?\h*+\Kredis[_.-]*+lo(?:k|c(?!a))[^=\r\n]*+~im', $text, $found);
		return array_map(rtrim(...), $found[0]);
	}
}
