<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

use ValueError;

/**
 * Refuses the default server or prefix if there is a sign that the user meant another, as the extension does.
 *
 * @internal
 */
final class SettingChecks
{
	private const KNOWN = '~^redislock\.(servers|prefix|(connect_|idle_)?timeout|retry_for|persistent|fence_retention'
		. '|interrupt|stats(_groups)?|quorum_max_ttl)$~D';
	private const PREFIX = '~pref|fix~i';

	/** @var ?list<string> */
	private static ?array $unknown = null;

	public static function defaultServer(): string
	{
		self::refuseUnreadable('redislock.servers');
		// This is usually "${REDISLOCK_SERVERS}" in a process that lacks the variable.
		if (Host::configured('redislock.servers') !== false) {
			throw new ValueError('redislock.servers is empty. Set it to a DSN such as redis://host:6379');
		}
		foreach (preg_grep(self::PREFIX, self::unknownNames(), PREG_GREP_INVERT) ?: [] as $name) {
			throw new ValueError("php.ini has the unknown setting $name and names no server, so locks would be stored "
				. 'on localhost. Correct that name, or add redislock.servers = "redis://HOST:6379"');
		}
		return 'redis://127.0.0.1:6379';
	}

	public static function defaultPrefix(): string
	{
		self::refuseUnreadable('redislock.prefix');
		foreach (preg_grep(self::PREFIX, self::unknownNames()) ?: [] as $name) {
			throw new ValueError("php.ini has the unknown setting $name and names no prefix, so locks would get the "
				. 'default prefix. Correct that name, or add redislock.prefix = "PREFIX"');
		}
		return 'redislock:';
	}

	private static function refuseUnreadable(string $setting): void
	{
		if (!function_exists('get_cfg_var') && in_array($setting, self::namesInFiles(), true)) {
			throw new ValueError("The polyfill cannot read $setting from php.ini, because this host has disabled "
				. 'get_cfg_var(). Pass the value to RedisLock\Client');
		}
	}

	/** @return list<string> */
	private static function unknownNames(): array
	{
		// The files may be hidden or have changed, so PHP is asked about each name, and about the likeliest mistake.
		// After a colon in place of "=", the name includes the start of the value, which may hold a password.
		return self::$unknown ??= preg_replace('~[^\w.-].*~s', '...', array_values(array_filter(
			['redislock.server', ...self::namesInFiles()],
			static fn (string $name): bool => preg_match(self::KNOWN, $name) !== 1 && Host::configured($name) !== false,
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
