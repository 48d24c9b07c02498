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
		'kill' => 1, 'reconnect' => 1, 'rivalRecords' => 1, 'contestedOnce' => 1, 'commit' => 1, 'restart' => 2,
	];

	private const BLOCKS = [
		'transaction' => 6, 'fencedTransaction' => 1, 'rolledBack' => 2, 'once' => 7, 'try' => 5,
		'readOnly' => 2, 'asRole' => 2, 'inTenant' => 2,
	];

	private const WITH_ID = ['once', 'contestedOnce', 'rivalRecords'];

	private const MAX_DEPTH = 4;

	private readonly Randomizer $random;

	private int $number = 0;

	/** @param list<string> $without the kinds that the database or the front end lacks */
	public function __construct(int $seed, private array $without)
	{
		$this->random = new Randomizer(new Mt19937($seed));
		// A program that has only some of the kinds goes deeper into those.
		foreach (array_keys(self::LEAVES + self::BLOCKS) as $kind) {
			if ($this->random->getInt(1, 3) === 1 && !in_array($kind, ['write', 'transaction'], true)) {
				$this->without[] = $kind;
			}
		}
	}

	/** @return list<Step> a job, in one program of five inside its caller's transaction */
	public function program(): array
	{
		$job = $this->block('job', $this->steps(['job']));
		return [match ($this->random->getInt(1, 10)) {
			1 => $this->block('transaction', [$job]),
			2 => $this->block('transaction', [$this->block('try', [$job])]),
			default => $job,
		}];
	}

	/**
	 * @param list<string> $around the kinds of the enclosing blocks, the innermost last
	 * @return list<Step>
	 */
	private function steps(array $around): array
	{
		$steps = [];
		for ($count = $this->random->getInt(1, 3); $count > 0; $count--) {
			$isBlock = $this->random->getInt(1, self::MAX_DEPTH + 1) > count($around);
			$kind = $this->pick($isBlock ? self::BLOCKS : self::LEAVES, $around);
			$id = in_array($kind, self::WITH_ID, true) ? 'abc'[$this->random->getInt(0, 2)] : '';
			$step = new Step($kind, ++$this->number, $isBlock ? $this->steps([...$around, $kind]) : null, $id);
			// Without this, few programs would get past their first error.
			$fails = in_array($kind, ['error', 'lockTimeout', 'deadlock', 'contestedOnce', 'readOnly'], true);
			$steps[] = $fails && $this->random->getInt(0, 1) === 1 ? $this->block('try', [$step]) : $step;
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
		$lots = [];
		foreach (array_diff_key($weights, array_flip($without)) as $kind => $weight) {
			array_push($lots, ...array_fill(0, $weight, $kind));
		}
		return $lots[$this->random->getInt(0, count($lots) - 1)];
	}
}
