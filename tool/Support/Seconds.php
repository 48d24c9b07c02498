<?php

declare(strict_types=1);

namespace RedisLock\Tool\Support;

/**
 * Reads a duration as people type it. The cases are in tests/php/include/durations.inc.
 *
 * @internal
 */
final class Seconds
{
	public const FORMS = 'a number of seconds, or a duration such as 500ms, 30s, 5m, 2h or 7d';

	public const BLANKS = " \t\r\n";

	private const MILLISECONDS = ['ms' => 1, 's' => 1000, 'm' => 60_000, 'h' => 3_600_000, 'd' => 86_400_000];

	/** @return float|null null if the value is no duration */
	public static function of(mixed $value): ?float
	{
		if (is_numeric($value) && $value >= 0) {
			return (float) $value;
		}
		if (is_string($value) && preg_match('/^(\d+|\d*\.\d+)(ms|[smhd])$/D', $value, $match) === 1) {
			return (float) $match[1] * self::MILLISECONDS[$match[2]] / 1000;
		}
		return null;
	}
}
