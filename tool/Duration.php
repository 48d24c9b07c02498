<?php
declare(strict_types=1);

namespace RedisLock\Tool;

use InvalidArgumentException;
use RedisLock\Tool\Support\Text;

/**
 * Reads a duration as people type it, for the tool and the framework packages. It needs no extension.
 * The cases are in tests/php/include/durations.inc.
 *
 * @internal
 */
final class Duration
{
	public const FORMS = 'a number of seconds, or a duration such as 500ms, 30s, 5m, 2h or 7d';

	private const MILLISECONDS = ['ms' => 1, 's' => 1000, 'm' => 60_000, 'h' => 3_600_000, 'd' => 86_400_000];

	/**
	 * @param string $setting its name, for the message
	 * @return float|null null: the value is empty, so the default applies. The caller checks the upper limit
	 * @throws InvalidArgumentException if it is no duration
	 */
	public static function seconds(mixed $value, string $setting): ?float
	{
		$text = is_string($value) ? trim($value, " \t\r\n") : $value;
		if ($text === null || $text === '') {
			return null;
		}
		if (is_numeric($text) && $text >= 0) {
			return (float) $text;
		}
		if (is_string($text) && preg_match('/^(\d+|\d*\.\d+)(ms|[smhd])$/D', $text, $match) === 1) {
			return (float) $match[1] * self::MILLISECONDS[$match[2]] / 1000;
		}
		throw new InvalidArgumentException(sprintf(
			'The setting %s must be %s, not %s',
			$setting,
			self::FORMS,
			match (true) {
				is_string($value) => '"' . Text::printable($value) . '"',
				is_scalar($value) => var_export($value, true),
				default => get_debug_type($value),
			},
		));
	}
}
