<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * Keeps sockets away from the descriptors 0 to 2 while a daemon has closed its standard streams. Whatever the process
 * prints would otherwise go to Redis, and the next call would take the answer to that text for its own.
 *
 * @internal
 */
final class StandardStreams
{
	/** Whether the process was started with all three streams. */
	private static ?bool $wereInherited = null;

	/**
	 * Occupies those of the three descriptors that are free, until the caller drops the result. The daemon can then
	 * still open its own files in their place.
	 *
	 * @return list<resource|false>
	 */
	public static function reserve(): array
	{
		if (self::areOpen()) {
			return [];
		}
		// Fall back on this file, because open_basedir can forbid the other.
		$open = static fn () => @fopen('/dev/null', 'r') ?: @fopen(__FILE__, 'r');
		return [$open(), $open(), $open()];
	}

	private static function areOpen(): bool
	{
		// Under a web server, PHP code has no such streams to close.
		if (!\defined('STDIN') || !\defined('STDOUT') || !\defined('STDERR')) {
			return true;
		}
		if (!\is_resource(\STDIN) || !\is_resource(\STDOUT) || !\is_resource(\STDERR)) {
			return false;
		}
		return self::$wereInherited ??= fstat(\STDIN) && fstat(\STDOUT) && fstat(\STDERR);
	}
}
