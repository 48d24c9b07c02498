<?php
declare(strict_types=1);

namespace RedisLock\Tool;

use InvalidArgumentException;
use RedisLock\Tool\Support\Seconds;
use RedisLock\Tool\Support\Text;

/**
 * Reads a setting that is a duration, for the framework packages. It needs no extension.
 *
 * @internal
 */
final class Duration
{
	/**
	 * @param string $setting its name, for the message
	 * @return float|null null: the value is empty, so the default applies. The caller checks the upper limit
	 * @throws InvalidArgumentException if it is no duration
	 */
	public static function seconds(mixed $value, string $setting): ?float
	{
		$text = is_string($value) ? trim($value, Seconds::BLANKS) : $value;
		if ($text === null || $text === '') {
			return null;
		}
		return Seconds::of($text) ?? throw new InvalidArgumentException(sprintf(
			'The setting %s must be %s, not %s',
			$setting,
			Seconds::FORMS,
			match (true) {
				is_string($value) => '"' . Text::printable($value) . '"',
				is_scalar($value) => var_export($value, true),
				default => get_debug_type($value),
			},
		));
	}
}
