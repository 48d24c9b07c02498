<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

use RedisLock\Pdo\Table\IdText;

/**
 * Makes a user's text safe for an exception or a log line. A lock's name, label or ID often comes from a request, where
 * a line break could forge a log entry, and an escape sequence could command the reader's terminal.
 *
 * @internal
 */
final class Printable
{
	/** Replaces control characters, line separators, changes of direction and invalid UTF-8 with "?". */
	public static function text(string $text): string
	{
		return IdText::printable($text);
	}

	/**
	 * Does the same for each string in the context of a log line.
	 *
	 * @param array<string, mixed> $context
	 * @return array<string, mixed>
	 */
	public static function context(array $context): array
	{
		return array_map(static fn (mixed $value): mixed => is_string($value) ? self::text($value) : $value, $context);
	}
}
