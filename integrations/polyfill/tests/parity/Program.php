<?php

declare(strict_types=1);

namespace RedisLock\Parity;

/** Some objects, and what they do. */
final class Program
{
	/**
	 * @param array<string, array{string, array<string, mixed>}> $objects the method of Client that creates each
	 *     object, and its arguments
	 * @param list<Step> $steps
	 */
	public function __construct(public readonly array $objects, public readonly array $steps)
	{
	}

	/** @return list<string> the locks of one object, or of all */
	public function names(?string $object = null): array
	{
		$names = [];
		foreach ($object === null ? $this->objects : [$this->objects[$object]] as [, $arguments]) {
			array_push($names, ...$arguments['names'] ?? [$arguments['name']]);
		}
		return array_values(array_unique($names));
	}

	public function isSet(?string $object): bool
	{
		return ($this->objects[$object ?? ''][0] ?? '') === 'locks';
	}

	/** FakeClient has neither a network nor a second clock. */
	public function suitsFake(): bool
	{
		return array_filter($this->steps, fn (Step $step) => $step->fault || $step->call === 'passesInRedis') === [];
	}

	/** @return list<Step> the steps, and then an end to all callbacks and objects */
	public function stepsToTheEnd(): array
	{
		$steps = $this->steps;
		foreach ($this->steps as $step) {
			if (in_array($step->call, Actors::WITH_CALLBACK, true)) {
				$steps[] = new Step('callback', 'returns');
			}
		}
		return [...$steps, ...array_map(fn (string $who) => new Step($who, 'destroy'), array_keys($this->objects))];
	}

	/**
	 * Removes steps and faults for as long as the program still fails.
	 *
	 * @param callable(self): bool $fails
	 */
	public function shorten(callable $fails): self
	{
		foreach (array_reverse($this->steps, true) as $i => $step) {
			foreach ($step->fault === null ? [[]] : [[], [$step->with(null)]] as $replacement) {
				$steps = $this->steps;
				array_splice($steps, $i, 1, $replacement);
				$shorter = new self($this->objects, $steps);
				if ($fails($shorter)) {
					return $shorter->shorten($fails);
				}
			}
		}
		return $this;
	}
}
