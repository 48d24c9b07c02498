<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

/** One execution, with what the observer has seen of it. */
final class Outcome
{
	/** How many calls the worker has made on PDO. The successor can come before each. */
	public int $moments = 0;

	/** @var list<string> the committed marks after the program */
	public array $marks;

	/** @var list<string> the recorded ids after the program, once for each schema that has them */
	public array $ids;

	/** @var array{list<string>, list<string>}|null marks and ids when the successor had claimed; null: it has not */
	public ?array $atClaim = null;

	/** How the next job's connection differs from a new one; null: it does not. */
	public ?string $leftover = null;

	public function __construct(public readonly Execution $execution)
	{
	}

	public function __toString(): string
	{
		return ($this->execution->hasSucceeded ? 'succeeded' : 'failed') . ' with [' . implode(' ', $this->marks) . ']';
	}
}
