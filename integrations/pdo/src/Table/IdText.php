<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Table;

/**
 * An id or the name of a lock in a log or on a terminal. It can have any bytes, and often comes from a request.
 *
 * @internal
 */
final class IdText
{
	/**
	 * Whether the value after a prefix is missing, as in "payment:" or "payment-event-". An ID with a digit has a
	 * value, apart from a version such as "v2". Random IDs can end in other separators than a colon, so only words may
	 * precede those, and no URL.
	 */
	public static function isOnlyPrefix(string $id): bool
	{
		$id = (string) preg_replace('/\bv\d\b/', 'v', $id);
		if (preg_match('/^\D*:$/D', $id) === 1) {
			return true;
		}
		if (preg_match('~^(?!.*://\w)([A-Z]?[a-z]++[-_.:/#| ]++)++$~D', $id) !== 1) {
			return false;
		}
		// A path, a name or a sentence can end in the other separators, which only count if the ID has no second kind.
		return preg_match('/[-:#|] *+$/D', $id) === 1
			|| preg_match('/[^a-z]/i', str_replace($id[-1], '', $id)) === 0;
	}

	public static function quoted(string $id): string
	{
		$json = json_encode($id, JSON_INVALID_UTF8_SUBSTITUTE | JSON_UNESCAPED_SLASHES | JSON_UNESCAPED_UNICODE);
		// JSON lets DEL, the C1 controls and changes of the writing direction through.
		$escape = static fn (array $match): string =>
			$match[0] === "\x7f" ? '\u007f' : trim((string) json_encode($match[0]), '"');
		return (string) preg_replace_callback('/[\p{Cc}\p{Cf}]/u', $escape, (string) $json);
	}

	/** Replaces control characters, line separators, changes of direction and invalid UTF-8 with "?". */
	public static function printable(string $text): string
	{
		return preg_replace('/[\p{Cc}\x{2028}-\x{202e}\x{2066}-\x{2069}]/u', '?', $text)
			?? (string) preg_replace('/[^ -~]/', '?', $text);
	}
}
