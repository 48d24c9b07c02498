<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

/** Collects the sequences that break a promise, and removes the steps that their faults do not need. */
final class Findings
{
	/** @var list<PromiseCheck> */
	private array $shortest = [];

	public function __construct(private readonly Database $database)
	{
	}

	public function add(PromiseCheck $failed): void
	{
		foreach ($this->shortest as $known) {
			// Skip a sequence that has all the steps of a known one, because it probably has the same cause.
			if ($known->fault === $failed->fault && array_diff($known->steps, $failed->steps) === []) {
				return;
			}
		}
		$this->shortest[] = $this->shrink($failed);
	}

	/** @return list<string> */
	public function describe(): array
	{
		$describe = static fn (PromiseCheck $check): string => "$check->fault: {$check->outcome->describe()}";
		return array_map($describe, $this->shortest);
	}

	private function shrink(PromiseCheck $failed): PromiseCheck
	{
		// Remove single steps first, and then pairs, such as a begin and its commit.
		for ($distance = 0; $distance < count($failed->steps); $distance++) {
			for ($first = 0; $first + $distance < count($failed->steps); $first++) {
				$steps = $failed->steps;
				unset($steps[$first], $steps[$first + $distance]);
				$steps = array_values($steps);
				$shorter = Steps::arePossible($steps) ? new PromiseCheck($this->database, $steps) : null;
				if ($shorter?->fault === $failed->fault) {
					return $this->shrink($shorter);
				}
			}
		}
		return $failed;
	}
}
