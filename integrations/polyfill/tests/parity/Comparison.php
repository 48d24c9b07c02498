<?php

declare(strict_types=1);

namespace RedisLock\Parity;

/** Compares a run with that of the extension. */
final class Comparison
{
	/**
	 * @param list<Outcome> $expected of the extension
	 * @param list<Outcome> $run
	 * @return ?array{int, ?string} the first step that differs, and what docs/polyfill.md says about it, if anything
	 */
	public static function findDifference(Program $program, array $expected, array $run): ?array
	{
		foreach ($run as $i => $outcome) {
			if ($outcome->step->call === 'downgrade' && $outcome->result === 'ServerException') {
				// The objects only show this difference in their next calls.
				$isSame = (string) $outcome === (string) $expected[$i];
				return [$i, $isSame ? 'If Redis refuses a `downgrade()`' : null];
			}
			if ((string) $outcome !== (string) $expected[$i]) {
				return [$i, self::explain($program, $expected[$i], $outcome)];
			}
		}
		return null;
	}

	/** Returns the words of the manual that list this difference. */
	private static function explain(Program $program, Outcome $extension, Outcome $polyfill): ?string
	{
		$step = $extension->step;
		return match (true) {
			in_array($step->call, ['assertHeld', 'checkpoint'], true) && $extension->result === null
				&& $polyfill->result === 'LostException' && isset($extension->held[$step->who])
				=> '`assertHeld()` and `checkpoint()` ask Redis',
			$step->call === 'returns' && $program->isSet($extension->subject) && $extension->result === 'its result'
				&& $polyfill->result === 'LostException' && isset($extension->held[$extension->subject])
				=> '`guard()` asks in the same way for a lock set',
			$step->call === 'checkpoint' && $polyfill->result === null
				&& str_starts_with((string) $extension->result, 'LostException')
				=> 'throw again for one second after it has thrown',
			isset($step->arguments['confirm']) && [$extension->result, $polyfill->result] === [true, false]
				=> '`release(confirm: false)` still waits for the reply',
			$program->isSet($extension->subject) && !$polyfill->hidesUncertainty()
				&& ($extension->hasUnansweredCommand() || $step->call === 'renew' && $extension->result !== true)
				=> 'sends the commands of a lock set one at a time',
			// One of them has had nothing left to release, and has not met the fault.
			$step->call === 'release' && ($extension->fates === []) !== ($polyfill->fates === [])
				&& in_array(false, [$extension->result, $polyfill->result], true)
				&& [$extension->held, $extension->stored] === [$polyfill->held, $polyfill->stored]
				=> 'may throw in one and return `false` in the other',
			default => null,
		};
	}
}
