<?php
declare(strict_types=1);

/** The reference for the order of grants. A writer has weight 0; a reader has weight 1 and limit 0. */
final class FifoModel
{
	/** @var array<string, int> weights by name */
	public array $holders = [];
	/** @var array<string, array{int, int}> weight and limit by name, in order of arrival */
	public array $waiters = [];

	/** Admits everybody whose turn it is, and returns their names. */
	public function admit(): array
	{
		$admitted = [];
		while (($next = $this->next()) !== null) {
			$isReader = $this->waiters[$next] === [1, 0];
			foreach ($isReader ? array_keys($this->waiters, [1, 0], true) : [$next] as $name) {
				$this->holders[$name] = $this->waiters[$name][0];
				unset($this->waiters[$name]);
				$admitted[] = $name;
			}
		}
		return $admitted;
	}

	private function next(): ?string
	{
		$passed = [];
		foreach ($this->waiters as $name => [$weight, $limit]) {
			if ($weight === 0 || in_array(0, $this->holders, true)) {
				return $this->holders === [] ? $name : null;
			}
			if (isset($passed[$limit])) {
				continue;
			}
			// An earlier waiter may be passed only if it would fit under this waiter's limit.
			if ($limit === 0 || array_sum($this->holders) + max([$weight, ...$passed]) <= $limit) {
				return $name;
			}
			$passed[$limit] = $weight;
		}
		return null;
	}
}
