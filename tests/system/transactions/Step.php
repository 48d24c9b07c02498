<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

/** One step of a program, with the steps inside it. Execution::step() says what each kind does. */
final class Step
{
	/**
	 * @param list<Step>|null $body null: it is no block
	 * @param string $id for the kinds that use an id of once(), and the form of a script
	 */
	public function __construct(
		public readonly string $kind,
		public readonly int $number,
		public readonly ?array $body = null,
		public readonly string $id = '',
	) {
	}

	/** @param list<Step> $steps */
	public static function show(array $steps): string
	{
		return implode(' ', $steps);
	}

	public function __toString(): string
	{
		return $this->kind
			. (in_array($this->kind, ['write', 'rawWrite', 'script'], true) ? $this->number : '')
			. ($this->id === '' ? '' : "($this->id)")
			. ($this->body === null ? '' : '{' . self::show($this->body) . '}');
	}

	/**
	 * Each program that lacks one step, or has the body of one block in the place of that block. The job stays.
	 *
	 * @param list<Step> $steps
	 * @return iterable<list<Step>>
	 */
	public static function shorter(array $steps): iterable
	{
		foreach ($steps as $at => $step) {
			$with = static fn (array $new): array =>
				[...array_slice($steps, 0, $at), ...$new, ...array_slice($steps, $at + 1)];
			if (!str_contains((string) $step, 'job{')) {
				yield $with([]);
			}
			if ($step->body !== null && $step->kind !== 'job') {
				yield $with($step->body);
			}
			foreach (self::shorter($step->body ?? []) as $body) {
				yield $with([new self($step->kind, $step->number, $body, $step->id)]);
			}
		}
	}
}
