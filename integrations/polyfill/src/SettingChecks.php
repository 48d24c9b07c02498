<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

use ValueError;

/**
 * Finds wrong settings that would let this machine and another one hold the same lock. The extension makes the same
 * checks.
 *
 * @internal
 */
final class SettingChecks
{
	/** Matches the syntax that only some .env parsers strip from a value, and describes it for the error message. */
	private const ENV_SYNTAX = [
		'~[\r\n]~' => 'has a carriage return or a line break, as from a file that was saved on Windows',
		'~^["\']|["\']$~' => 'begins or ends with a quote',
		'~[ \t]#|^#[ \t]~' => 'has a # comment',
		'~^[ \t]|[ \t]$~' => 'begins or ends with a blank',
		'~\$~' => 'has a $, as in a variable that was not expanded',
	];

	/** @var ?list<string> */
	private static ?array $otherNames = null;

	public static function missingServer(): string
	{
		return 'No Redis server is set for locks. ' . (function_exists('get_cfg_var')
			? 'Add redislock.servers = "redis://HOST:6379" to php.ini, with the same HOST on every machine, and '
				. 'restart PHP. If you cannot edit that file, pass the DSN to RedisLock\Client'
			: 'The polyfill cannot read php.ini, because this host has disabled get_cfg_var(). Pass the DSN to '
				. "RedisLock\\Client, as in new RedisLock\\Client('redis://HOST:6379')");
	}

	/**
	 * Returns the error message if REDISLOCK_PREFIX is malformed, or null. A client without a prefix argument then
	 * refuses to lock.
	 */
	public static function prefixRefusal(): ?string
	{
		// Skip the check if a framework's console has set the variable from the application's settings. The console
		// lists such variables in REDISLOCK_CONSOLE.
		if (str_contains(self::variable('REDISLOCK_CONSOLE') ?? '', 'REDISLOCK_PREFIX')) {
			return null;
		}
		$variable = self::variable('REDISLOCK_PREFIX');
		$cause = self::envSyntaxIn($variable ?? (string) Host::configured('redislock.prefix'));
		if ($cause === null || ($variable === null && !self::isPrefixFromVariable())) {
			return null;
		}
		return "The environment variable REDISLOCK_PREFIX $cause. Some readers of a .env file keep that and others do "
			. 'not, so two machines could hold the same lock. Correct the variable. If every machine already uses '
			. 'exactly this prefix, keep its keys instead: write it into php.ini as redislock.prefix, and unset the '
			. 'variable';
	}

	public static function defaultPrefix(): string
	{
		if (!function_exists('get_cfg_var') && in_array('redislock.prefix', self::namesInFiles(), true)) {
			throw new ValueError('The polyfill cannot read redislock.prefix from php.ini, because this host has '
				. 'disabled get_cfg_var(). Pass the value to RedisLock\Client');
		}
		foreach (preg_grep('~pref|fix~i', self::otherNames()) ?: [] as $name) {
			throw new ValueError("php.ini has the unknown setting $name and names no prefix, so locks would get the "
				. 'default prefix. Correct that name, or add redislock.prefix = "PREFIX"');
		}
		return 'redislock:';
	}

	private static function envSyntaxIn(string $value): ?string
	{
		foreach (self::ENV_SYNTAX as $pattern => $cause) {
			if (preg_match($pattern, $value) !== 0) {
				return $cause;
			}
		}
		return null;
	}

	/**
	 * Whether php.ini takes the prefix from ${REDISLOCK_PREFIX}. We search the files, because PHP-FPM expands the
	 * variable in php.ini, and then hides the variable from its workers.
	 */
	private static function isPrefixFromVariable(): bool
	{
		preg_match_all('~^(?:\xef\xbb\xbf)?\h*+redislock\.prefix\h*+=[^;\n]*+~m', self::textOfFiles(), $lines);
		return str_contains((string) end($lines[0]), '${REDISLOCK_PREFIX');
	}

	private static function variable(string $name): ?string
	{
		return array_values(array_filter(Host::variables($name), is_string(...)))[0] ?? null;
	}

	/** @return list<string> the names in php.ini that look like ours, whether valid or not, except redislock.prefix */
	private static function otherNames(): array
	{
		// Keep only the names that PHP has really loaded, because the files may have changed since PHP started. Cut
		// each name at its first unusual character: if a line has ":" instead of "=", the name includes the start of
		// the value, which may hold a password.
		return self::$otherNames ??= preg_replace('~[^\w.-].*~s', '...', array_values(array_filter(
			self::namesInFiles(),
			static fn (string $name): bool => $name !== 'redislock.prefix' && Host::configured($name) !== false,
		)));
	}

	/**
	 * Searches the ini files for setting names that look like ours, because PHP cannot list unknown settings.
	 *
	 * @return list<string>
	 */
	private static function namesInFiles(): array
	{
		$pattern = '~^(?:\xef\xbb\xbf)?\h*+\Kredis[_.-]*+lo(?:k|c(?!a))[^=\r\n]*+~im';
		preg_match_all($pattern, self::textOfFiles(), $found);
		return array_map(rtrim(...), $found[0]);
	}

	private static function textOfFiles(): string
	{
		$needed = ['php_ini_loaded_file', 'php_ini_scanned_files', 'file_get_contents'];
		array_push($needed, 'set_error_handler', 'restore_error_handler');
		if (array_filter($needed, function_exists(...)) !== $needed) {
			return '';
		}
		$files = [php_ini_loaded_file(), ...explode(",\n", trim((string) php_ini_scanned_files()))];
		// Silence warnings with our own handler, because open_basedir usually hides these files, and the application's
		// handler may ignore @.
		set_error_handler(static fn (): bool => true);
		try {
			return implode("\n", array_map(file_get_contents(...), array_filter($files)));
		} finally {
			restore_error_handler();
		}
	}
}
