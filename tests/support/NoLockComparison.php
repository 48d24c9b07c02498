<?php

declare(strict_types=1);

namespace RedisLock\Tests\Support;

/**
 * Compares a program that takes no lock with its control, which runs without our package.
 *
 * An outcome is a set of named lists of texts. The list "calls" has the calls of the application's listeners.
 */
final class NoLockComparison
{
	private const SMALL = 6;
	private const LARGE = 10 * self::SMALL;

	/** The class of one of PHP's errors, alone or with its message. */
	private const PHP_ERROR = '/^\w*Error(Exception)?$|Error(Exception)?: \w/';

	/** How many rows, keys or messages a program works on. */
	public const SIZES = [self::SMALL, self::LARGE];

	/**
	 * @param array<int, array<string, list<string>>> $control the outcomes by size, as is the next one
	 * @param list<string> $extraCalls the calls that only our package makes, and that may grow with the size
	 * @return list<string>
	 */
	public static function differences(array $control, array $ours, array $extraCalls): array
	{
		$lines = [];
		$extra = [];
		foreach (self::SIZES as $size) {
			$extra[$size] = count(array_intersect($ours[$size]['calls'], $extraCalls));
			$ours[$size]['calls'] = array_values(array_diff($ours[$size]['calls'], $extraCalls));
			foreach ($control[$size] as $part => $expected) {
				// A mistake in a step would end both runs early, and they would be equal.
				foreach (preg_grep(self::PHP_ERROR, $expected) as $error) {
					$lines[] = "the program is not correct: $error";
				}
				if ($ours[$size][$part] !== $expected) {
					$lines[] = "$part at size $size: " . self::firstDifference($expected, $ours[$size][$part]);
				}
			}
		}
		// The control's calls grow tenfold. Allow twice that, because a short loop's first and last rounds weigh more.
		if ($extra[self::LARGE] > 20 * max($extra[self::SMALL], self::SMALL)) {
			$lines[] = 'at ten times the size, our extra calls grow from ' . implode(' to ', $extra);
		}
		return $lines;
	}

	/** Describes where two unequal lists part. */
	public static function firstDifference(array $expected, array $ours): string
	{
		for ($index = 0; ($expected[$index] ?? null) === ($ours[$index] ?? null);) {
			$index++;
		}
		$show = static fn (array $list) => json_encode($list[$index] ?? null, JSON_UNESCAPED_SLASHES);
		return "item $index is " . $show($ours) . ' instead of ' . $show($expected);
	}
}
