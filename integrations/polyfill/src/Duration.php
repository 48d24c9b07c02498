<?php
declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * Reads a duration as src/core/base/duration.c does.
 *
 * @internal
 */
final class Duration
{
	private const MILLISECONDS = ['ms' => 1, 's' => 1000, 'm' => 60_000, 'h' => 3_600_000, 'd' => 86_400_000];

	/** @return float|null $default if the text is empty; null if it is no duration */
	public static function seconds(string $text, float $default): ?float
	{
		$text = trim($text, " \t\r\n");
		if (preg_match('~^(\d+|\d*\.\d+)(ms|[smhd])?$~D', $text, $match) === 1) {
			return (float) $match[1] * self::MILLISECONDS[$match[2] ?? 's'] / 1000;
		}
		return $text === '' ? $default : null;
	}
}
