<?php

declare(strict_types=1);

namespace RedisLock\Parity;

/** Compares a run with that of the extension. The strings here quote README.md or docs/reference/polyfill.md. */
final class Comparison
{
	/** Two objects have held a lock with one owner token. */
	private bool $hasTwins = false;
	private bool $hasUncertainAttach = false;
	/** An attach() has shortened the longest lease of a lock that had several holders. */
	private bool $hasShortenedLease = false;

	public function __construct(private readonly Program $program, private readonly bool $isFake)
	{
	}

	/**
	 * @param list<Outcome> $expected of the extension
	 * @param list<Outcome> $run
	 * @return ?array{int, ?string} the first step that differs, and what the manual says about it, if anything
	 */
	public function findDifference(array $expected, array $run): ?array
	{
		foreach ($run as $i => $outcome) {
			[$extension, $call] = [$expected[$i], $outcome->step->call];
			if ((string) $outcome !== (string) $extension) {
				$words = $this->isFake ? $this->explainFake($extension, $outcome, $expected[$i - 1] ?? null) : null;
				return [$i, $words ?? $this->explain($extension, $outcome)];
			}
			if ($call === 'downgrade' && $outcome->result === 'ServerException') {
				// The objects only show this difference in their next calls.
				return [$i, 'If Redis refuses a `downgrade()`'];
			}
			$tokens = array_filter(array_column($outcome->held, 'token'));
			$this->hasTwins = $this->hasTwins || array_unique($tokens) !== $tokens;
			$this->hasUncertainAttach = $this->hasUncertainAttach || $call === 'attach' && $outcome->hasFailed();
			if ($call === 'attach' && $i > 0 && count($outcome->stored['x'] ?? []) > 1) {
				$longest = fn (Outcome $state) => max([0, ...array_column($state->stored['x'], 'remaining')]);
				$this->hasShortenedLease = $this->hasShortenedLease || $longest($outcome) < $longest($run[$i - 1]);
			}
		}
		return null;
	}

	private function explainFake(Outcome $extension, Outcome $fake, ?Outcome $before): ?string
	{
		$results = [$extension->result, $fake->result];
		return match (true) {
			isset($fake->step->arguments['confirm']) && $results === [false, true]
				&& [$extension->held, $extension->stored] === [$fake->held, $fake->stored]
				=> '`FakeClient` never waits',
			$this->hasTwins && match ($fake->step->call) {
				'downgrade' => $results === ['fence', null],
				'release' => $results === [true, false] && isset($fake->step->arguments['minHold']),
				'returns' => $results === ['its result', 'LostException']
					&& ($fake->stored['x'][0]['token'] ?? null) === 'minHold',
				default => false,
			} => 'Redis may take it for a repeat',
			$this->hasTwins && $fake->step->call === 'renew' && $results === [false, true]
				&& !isset($before->held[$fake->subject])
				=> 'lets it renew the lock where Redis may refuse',
			$this->hasShortenedLease && in_array($results, [[null, 'fence'], ['NotAcquiredException', 'fence']], true)
				&& $extension->stored['x'] === []
				=> 'may keep writers out until the old lease would have ended',
			default => null,
		};
	}

	private function explain(Outcome $extension, Outcome $polyfill): ?string
	{
		[$step, $results] = [$extension->step, [$extension->result, $polyfill->result]];
		$isSet = $this->program->isSet($extension->subject);
		$isStillHeld = isset($extension->held[$extension->subject ?? '']);
		$hasOneMetFault = ($extension->fates === []) !== ($polyfill->fates === []);
		// This fault empties Redis, but only for an implementation that meets it.
		$hasExpired = in_array(Fault::REPLY_LOST_AND_EXPIRY, [...$extension->fates, ...$polyfill->fates], true);
		return match (true) {
			$step->call === 'checkpoint' && $results[1] === null && str_starts_with("$results[0]", 'LostException')
				=> 'throw again for one second after it has thrown',
			$this->isFake && $isSet && $step->call === 'renew' && $results === [false, false]
				&& $extension->held === $polyfill->held
				=> '`FakeClient` also stops at the first lock that it cannot renew',
			$this->isFake => null,
			in_array($step->call, ['assertHeld', 'checkpoint'], true) && $results === [null, 'LostException']
				&& $isStillHeld
				=> '`assertHeld()` and `checkpoint()` ask Redis',
			$step->call === 'returns' && $isSet && $results === ['its result', 'LostException'] && $isStillHeld
				=> '`guard()` asks in the same way for a lock set',
			isset($step->arguments['confirm']) && $results === [true, false]
				=> '`release(confirm: false)` still waits for the reply',
			$isSet && !$polyfill->hidesUncertainty()
				&& ($extension->hasUnansweredCommand() || $step->call === 'renew' && $extension->result !== true)
				=> 'sends the commands of a lock set one at a time',
			// One of them has had nothing left to release, and has not met the fault.
			$step->call === 'release' && $hasOneMetFault && in_array(false, $results, true)
				&& $extension->held === $polyfill->held && ($extension->stored === $polyfill->stored || $hasExpired)
				=> 'may throw in one and return `false` in the other',
			in_array($step->call, ['release', 'destroy', 'returns', 'throws'], true) && $hasOneMetFault && $hasExpired
				&& $results[0] === $results[1] && $extension->held === $polyfill->held
				=> 'clean up after a lost reply at different times',
			$step->call === 'release' && $this->hasUncertainAttach && $results === [false, false]
				&& $extension->held === $polyfill->held
				=> 'may leave a permit to the destructor',
			in_array($step->call, ['release', 'destroy'], true) && $this->hasUncertainAttach
				&& $results[0] === $results[1] && $extension->held === $polyfill->held
				&& in_array('minHold', array_column($extension->stored['x'] ?? [], 'token'), true)
				=> 'keeps the minimum hold time of that permit',
			default => null,
		};
	}
}
