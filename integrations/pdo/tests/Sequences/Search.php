<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

use Random\Engine\Mt19937;
use Random\Randomizer;

/** Chooses the sequences to check. */
final class Search
{
	private const RANDOM_LENGTH = 12;

	/** These make a fault visible that the random steps before them have only prepared. */
	private const RANDOM_ENDINGS = [['WRITE', 'COMMIT'], ['successor', 'WRITE', 'COMMIT'], [Steps::FOLLOW_UP]];

	public readonly Findings $findings;

	/** @var array<string, true> by PromiseCheck::stateKey() */
	private array $seen = [];

	/** @param list<string> $unusual the unusual steps to choose from */
	public function __construct(private readonly Database $database, private readonly array $unusual)
	{
		$this->findings = new Findings($database);
	}

	/**
	 * Searches breadth first through the states that any number of usual steps and $depth unusual ones can reach.
	 *
	 * @return int the number of states
	 */
	public function exhaustive(int $depth): int
	{
		$sequences = [[]];
		for ($round = 0; $round <= $depth; $round++) {
			if ($round > 0) {
				$sequences = $this->extend($sequences, $this->unusual);
			}
			$newest = $sequences;
			while ($newest !== []) {
				$newest = $this->extend($newest, Steps::USUAL);
				array_push($sequences, ...$newest);
			}
		}
		return count($this->seen);
	}

	/** Checks one long sequence, to reach what exhaustive() misses by its bound, or by taking two states for one. */
	public function random(int $seed): void
	{
		$random = new Randomizer(new Mt19937($seed));
		// Only use a few kinds of unusual steps, so that these meet often.
		$few = array_slice($random->shuffleArray($this->unusual), 0, $random->getInt(2, 5));
		$choices = [...Steps::USUAL, 'WRITE', 'once', ...$few, ...$few];
		$ending = $seed % count(self::RANDOM_ENDINGS);
		if ($ending === 0) {
			// Keep the lock in some sequences, because only a holder is compared with the run without the fence.
			$choices = preg_grep('/successor/', $choices, PREG_GREP_INVERT);
		}
		$steps = [];
		while (count($steps) < self::RANDOM_LENGTH) {
			$step = $choices[$random->pickArrayKeys($choices, 1)[0]];
			if (Steps::arePossible([...$steps, $step])) {
				$steps[] = $step;
			}
		}
		while (Steps::arePossible([...$steps, 'return'])) {
			$steps[] = 'return';
		}
		$this->check([...$steps, ...self::RANDOM_ENDINGS[$ending]]);
	}

	/**
	 * Checks each of the steps after each of the sequences.
	 *
	 * @param list<list<string>> $sequences
	 * @param list<string> $steps
	 * @return list<list<string>> the longer sequences that have reached a new state
	 */
	private function extend(array $sequences, array $steps): array
	{
		$longer = [];
		foreach ($sequences as $sequence) {
			foreach ($steps as $step) {
				$state = $this->check([...$sequence, $step]);
				if ($state !== null && !isset($this->seen[$state])) {
					$this->seen[$state] = true;
					$this->check([...$sequence, $step, Steps::FOLLOW_UP]);
					$longer[] = [...$sequence, $step];
				}
			}
		}
		return $longer;
	}

	/**
	 * @param list<string> $steps
	 * @return string|null the key of the state after the steps, unless they are impossible or break a promise
	 */
	private function check(array $steps): ?string
	{
		if (!Steps::arePossible($steps)) {
			return null;
		}
		$check = new PromiseCheck($this->database, $steps);
		if ($check->fault !== null) {
			$this->findings->add($check);
			return null;
		}
		return $check->stateKey();
	}
}
