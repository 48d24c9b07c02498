<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

/** What one run of a program has seen from the inside, and what the observer has seen in the database. */
final class Outcome
{
	/** Neither the job nor its caller has thrown. */
	public bool $hasSucceeded = true;

	/** @var list<string> each exception that the program has met, and each of its causes, as "Class: message" */
	public array $problems = [];

	/** @var list<string> the marks of the writes that it has come to, in their order */
	public array $tried = [];

	/** @var list<string> those whose write has returned, as has the commit of each transaction around it */
	public array $promised = [];

	/** @var list<string> those that a script outside of a transaction has written before it failed */
	public array $halves = [];

	/** @var array<string, list<string>> by the SQL of a script that turns foreign keys off: its marks */
	public array $checkedBeforehand = [];

	/** @var list<string> what it has seen after each step, in the words of Observations */
	public array $seen = [];

	/** How many of these came before the first excuse. */
	public int $seenBeforeExcuse = PHP_INT_MAX;

	/** @var list<Call> */
	public array $calls = [];

	/** @var array<string, int> by the name of each Excuse: the number of marks tried before its transaction */
	public array $excuses = [];

	/** @var list<string> the ids that the rival has committed */
	public array $rivalsIds = [];

	/** @var list<bool> for each time that the rival came, whether it got its rows */
	public array $rivalsLuck = [];

	/** The job has its fence, so a successor's is larger. */
	public bool $hasBegun = false;

	public bool $isInCallersTransaction = false;

	/** The job has claimed inside a transaction, which keeps the fence's row locked until its end. */
	public bool $mayHaveLockedFence = false;

	public bool $wasKilled = false;

	/** A deadlock or a kill has come inside a transaction of the framework. */
	public bool $mayLoseCount = false;

	/** How many calls the worker has made on PDO since the job began. The successor can come before each. */
	public int $moments = 0;

	/** @var list<string> the first mark of each script that those calls have sent */
	public array $scripts = [];

	/** @var list<string> the committed marks after the program */
	public array $marks;

	/** @var list<string> the recorded ids after the program, once for each schema that has them */
	public array $ids;

	/** @var array{list<string>, list<string>}|null marks and ids when the successor had claimed; null: it has not */
	public ?array $atClaim = null;

	/** The call on PDO that came directly after the successor's claim. */
	public string $afterClaim = '';

	/** How the next job's connection differs from a new one; null: it does not. */
	public ?string $leftover = null;

	public function has(Excuse $excuse): bool
	{
		return isset($this->excuses[$excuse->name]);
	}

	public function hasMet(string $pattern): bool
	{
		return preg_grep($pattern, $this->problems) !== [];
	}

	/**
	 * @param list<string> $marks
	 * @return list<string> those of them that are committed, in any schema
	 */
	public function committedOf(array $marks): array
	{
		return array_values(array_intersect($marks, str_replace('@tenant', '', $this->marks)));
	}

	public function __toString(): string
	{
		return ($this->hasSucceeded ? 'succeeded' : 'failed') . ' with [' . implode(' ', $this->marks) . ']';
	}
}
