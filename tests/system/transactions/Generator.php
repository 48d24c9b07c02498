<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use Random\Engine\Mt19937;
use Random\Randomizer;

/** Makes the program of a seed. */
final class Generator
{
	/** Each kind with its weight. */
	private const LEAVES = [
		'write' => 16, 'rawWrite' => 4, 'read' => 5, 'throw' => 2, 'error' => 2, 'lockTimeout' => 2, 'deadlock' => 3,
		'kill' => 3, 'reconnect' => 3, 'rivalRecords' => 1, 'contestedOnce' => 1, 'commit' => 2, 'restart' => 3,
		'thenReadOnly' => 3,
	];

	private const BLOCKS = [
		'transaction' => 6, 'fencedTransaction' => 1, 'rolledBack' => 2, 'once' => 7, 'try' => 5,
		'readOnly' => 2, 'asRole' => 2, 'inTenant' => 2,
	];

	/** Every third seed has these kinds too. In all programs, they would leave too little room for the others. */
	private const MORE_LEAVES = ['script' => 24, 'orphan' => 4, 'reader' => 6];

	private const MORE_BLOCKS = ['keep' => 5, 'retried' => 5, 'repeatedCommit' => 4];

	/** For the other kinds it is 60. A new connection costs as much as a whole program. */
	private const PERCENT_OF_PROGRAMS = [
		'write' => 100, 'transaction' => 100, 'once' => 80, 'kill' => 15, 'reconnect' => 10, 'script' => 80,
	];

	private const TRANSACTIONS = [
		'caller', 'transaction', 'fencedTransaction', 'rolledBack', 'once', 'readOnly', 'retried', 'repeatedCommit',
	];

	private const AROUND_SAVEPOINTS = ['write', 'read', 'thenReadOnly', 'rolledBack', 'readOnly', 'asRole', 'inTenant'];

	private const WITH_ID = ['once', 'contestedOnce', 'rivalRecords'];

	/** By depth. */
	private const PERCENT_OF_BLOCKS = [1 => 70, 2 => 45, 3 => 25, 4 => 15];

	private readonly Randomizer $random;

	private readonly bool $hasMore;

	/** @var array<string, int> */
	private readonly array $leaves;

	/** @var array<string, int> */
	private readonly array $blocks;

	private int $number = 0;

	/** @var list<string> the kinds that this program does not have */
	private array $without;

	/** @param list<string> $lacking the kinds that the database or the front end lacks */
	public function __construct(int $seed, private readonly array $lacking)
	{
		$this->without = $lacking;
		$this->random = new Randomizer(new Mt19937($seed));
		$this->hasMore = $seed % 3 === 0;
		$this->leaves = self::LEAVES + ($this->hasMore ? self::MORE_LEAVES : []);
		$this->blocks = self::BLOCKS + ($this->hasMore ? self::MORE_BLOCKS : []);
		// A program that has only some of the kinds goes deeper into those.
		foreach (array_keys($this->leaves + $this->blocks) as $kind) {
			if ($this->random->getInt(1, 100) > (self::PERCENT_OF_PROGRAMS[$kind] ?? 60)) {
				$this->without[] = $kind;
			}
		}
	}

	/** @return list<Step> mostly a job, which may run in its caller's transaction */
	public function program(): array
	{
		$form = $this->random->getInt(1, 8);
		if ($form === 1 && !in_array('request', $this->without, true)) {
			$once = new Step('once', ++$this->number, $this->steps(['request', 'once']), 'a');
			return [$this->block('request', [$this->block('try', [$once]), ...$this->steps(['request'])])];
		}
		if ($form === 2 || $form === 3) {
			$job = $this->block('job', $this->steps(['caller']));
			return [$this->block('transaction', [$form === 2 ? $job : $this->block('try', [$job])])];
		}
		if ($this->hasMore && ($form === 5 || $form === 6)) {
			return [$this->secondAttempt()];
		}
		if ($this->hasMore && $form === 7) {
			return [$this->scripts()];
		}
		return [$form === 4 ? $this->savepoints() : $this->block('job', $this->steps(['job']))];
	}

	/** A job that tries a transaction or its commit again, after something that only the first attempt meets. */
	private function secondAttempt(): Step
	{
		$kind = $this->oneOf(['retried', 'repeatedCommit']);
		$obstacles = $kind === 'retried' ? ['lockTimeout', 'deadlock', 'reader'] : ['reader', 'orphan'];
		$obstacle = new Step($this->oneOf($obstacles), ++$this->number);
		$write = new Step('write', ++$this->number);
		// On SQLite, the rival only gets its lock before the transaction has written.
		$steps = $obstacle->kind === 'lockTimeout' ? [$obstacle, $write] : [$write, $obstacle];
		return $this->block('job', [$this->block('keep', [$this->block($kind, $steps)]), ...$this->steps(['job'])]);
	}

	/** A job that begins with scripts outside of a transaction, where the fence treats each form in its own way. */
	private function scripts(): Step
	{
		$steps = [];
		for ($count = 3; $count > 0; $count--) {
			$steps[] = $this->block('try', [new Step('script', ++$this->number, id: $this->script(['job']))]);
		}
		return $this->block('job', [...$steps, ...$this->steps(['job'])]);
	}

	/** @param list<string> $around */
	private function script(array $around): string
	{
		$isInTransaction = array_intersect($around, self::TRANSACTIONS) !== [];
		$maySwitch = array_intersect(['inTenant'], [...$around, ...$this->lacking]) === [];
		$fits = static fn (Script $one): bool =>
			($maySwitch || !$one->switchesSchema()) && !($isInTransaction && $one->begins());
		return $this->oneOf(array_column(array_filter(Script::cases(), $fits), 'value'));
	}

	/** @param list<string> $names */
	private function oneOf(array $names): string
	{
		$names = array_values(array_diff($names, $this->lacking));
		return $names[$this->random->getInt(0, count($names) - 1)];
	}

	/** A rollback to a savepoint can free the rows of a claim or an early check. Chance seldom gets there. */
	private function savepoints(): Step
	{
		$others = array_diff(array_keys($this->leaves + $this->blocks), self::AROUND_SAVEPOINTS);
		$this->without = [...$this->lacking, ...$others];
		$before = $this->random->getInt(1, 4) === 1 ? [] : [new Step('write', ++$this->number)];
		$around = ['job', 'transaction'];
		if ($before !== [] && !in_array('thenReadOnly', $this->lacking, true) && $this->random->getInt(1, 4) === 1) {
			$before[] = new Step('thenReadOnly', ++$this->number);
			$around[0] = 'readOnly';
		}
		$undone = $this->block('rolledBack', $this->steps([...$around, 'rolledBack']));
		$steps = [...$before, $undone, ...$this->steps($around)];
		[$outer, $inner] = $before === [] ? ['transaction', 'job'] : ['job', 'transaction'];
		return $this->block($outer, [$this->block($inner, $steps)]);
	}

	/**
	 * @param list<string> $around the kinds of the enclosing blocks, the innermost last
	 * @return list<Step>
	 */
	private function steps(array $around): array
	{
		$steps = [];
		for ($count = $this->random->getInt(1, 3); $count > 0; $count--) {
			$isBlock = $this->random->getInt(1, 100) <= (self::PERCENT_OF_BLOCKS[count($around)] ?? 0);
			$kind = $this->pick($isBlock ? $this->blocks : $this->leaves, $around);
			$id = match (true) {
				in_array($kind, self::WITH_ID, true) => 'abc'[$this->random->getInt(0, 2)],
				$kind === 'script' => $this->script($around),
				default => '',
			};
			$step = new Step($kind, ++$this->number, $isBlock ? $this->steps([...$around, $kind]) : null, $id);
			if ($kind === 'thenReadOnly') {
				// In the place of the outermost block, so that the depth stays.
				$around[0] = 'readOnly';
			}
			// Without this, few programs would get past their first error.
			$fails = in_array($kind, ['error', 'lockTimeout', 'deadlock', 'contestedOnce', 'orphan'], true)
				|| in_array($id, ['failing', 'notCommitting'], true);
			$catch = $this->hasMore ? 'keep' : 'try';
			$steps[] = $fails && $this->random->getInt(0, 1) === 1 ? $this->block($catch, [$step]) : $step;
		}
		return $steps;
	}

	/** @param list<Step> $body */
	private function block(string $kind, array $body): Step
	{
		return new Step($kind, ++$this->number, $body);
	}

	/**
	 * @param array<string, int> $weights
	 * @param list<string> $around
	 */
	private function pick(array $weights, array $around): string
	{
		$without = [
			...$this->without,
			...(end($around) === 'once' ? [] : ['commit', 'restart']),
			// These blocks end by returning to the default, so they do not nest.
			...array_intersect($around, ['asRole', 'inTenant']),
		];
		if (array_intersect($around, self::TRANSACTIONS) === []) {
			array_push($without, 'deadlock', 'thenReadOnly', 'reader');
		}
		if (in_array('readOnly', $around, true) && $this->random->getInt(1, 4) > 1) {
			// Most of what follows READ ONLY should be able to succeed.
			$weights = array_intersect_key($weights, ['read' => 0, 'transaction' => 0, 'rolledBack' => 0]);
			$without = [];
		}
		$lots = [];
		foreach (array_diff_key($weights, array_flip($without)) as $kind => $weight) {
			array_push($lots, ...array_fill(0, $weight, $kind));
		}
		return $lots[$this->random->getInt(0, count($lots) - 1)];
	}
}
