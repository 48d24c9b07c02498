<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

use RedisLock\Pdo\Table\Claim;
use SplObjectStorage;

/** What happened in one run of a sequence. A row is known by the position of the step that has inserted it. */
final class Outcome
{
	/** @var array<int, string> the error of each step that has failed, in the words of Story::resultOf() */
	public array $errors = [];

	/** @var list<int> the rows that have committed */
	public array $committed = [];

	/** @var list<int> those of them that a step has committed directly on the PDO object */
	public array $committedOnPdo = [];

	/** @var array<int, array<Claim>> the claims that should fence each statement that has run, by position */
	public array $claims = [];

	/** @var SplObjectStorage<Claim, list<int>> the overtaken claims, and the rows that had committed by then */
	public SplObjectStorage $overtaken;

	/** @var array<int, OnceCall> by position */
	public array $onceCalls = [];

	/** The state after the last step. */
	public State $state;

	/** @param list<string> $steps */
	public function __construct(public readonly array $steps)
	{
		$this->overtaken = new SplObjectStorage();
	}

	public function hasCommitted(int $row): bool
	{
		return in_array($row, $this->committed, true);
	}

	/** Whether the row has committed after a successor had overtaken its job. */
	public function isStale(int $row): bool
	{
		foreach ($this->claims[$row] as $claim) {
			if (isset($this->overtaken[$claim]) && !in_array($row, $this->overtaken[$claim], true)) {
				return $this->hasCommitted($row);
			}
		}
		return false;
	}

	public function endsWithSuccessful(string $statement): bool
	{
		$last = array_key_last($this->steps);
		return $this->steps[$last] === $statement && isset($this->claims[$last]) && !isset($this->errors[$last]);
	}

	/** Returns a text such as "WRITE (committed), successor, WRITE => rejected". */
	public function describe(): string
	{
		$steps = $this->steps;
		foreach ($this->errors as $position => $error) {
			$steps[$position] .= " => $error";
		}
		foreach ($this->committed as $position) {
			$steps[$position] .= ' (committed)';
		}
		return implode(', ', $steps);
	}
}
