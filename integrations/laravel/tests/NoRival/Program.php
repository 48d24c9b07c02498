<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Laravel\Tests\NoRival\NoLock\CacheSteps;
use RedisLock\Laravel\Tests\NoRival\NoLock\QueueSteps;
use RedisLock\Laravel\Tests\NoRival\NoLock\TransactionSteps;

/** A generated program, which works on one order, under its lock or without any. Steps says what each name does. */
final class Program
{
	/** The ways in which a program gets its lock. */
	public const ENTRIES = [
		'queued job',
		'synchronous job in a transaction',
		'route',
		'observer with run()',
		'dispatchNow',
		'run()',
		'synchronous job',
	];

	private const PLAIN = [
		'read', 'read own payments', 'read all payments', 'read a report', 'read a relation', 'refresh',
		'save', 'save JSON', 'save a fresh copy', 'increment', 'update by query', 'add a line', 'change the lines',
		'delete a line', 'lock the row', 'lock the row for reading', 'pay', 'pay', 'pay', 'pay', 'cache',
		'save other types', 'save quietly', 'update by SQL', 'upsert', 'insert a duplicate', 'walk a cursor',
		'call an API', 'take a cache lock', 'change without saving', 'load a count', 'read in chunks',
		'dispatch a chain', 'write on another database', 'reconnect',
		'dispatch', 'dispatch after commit', 'dispatch a unique job', 'throw on the first attempt',
	];

	/** These run further steps in a transaction. */
	private const TRANSACTIONS = ['transaction', 'begin and commit', 'rollback', 'retried transaction', 'once', 'once'];

	/** These run further steps later, or under another lock. */
	private const OTHER_BLOCKS = ['after commit', 'synchronous job', 'dispatchNow', 'observer with a job', 'run()'];

	/** These are wrong in a transaction, whichever lock a program uses. */
	private const NOT_IN_TRANSACTION = ['reconnect', 'retried transaction'];

	private const WITH_LOCK = ['take a cache lock', 'dispatch a unique job', 'once', 'run()', 'observer with run()'];

	public readonly string $entry;

	/** @var list<array{string, list<array>}> each a name, and the steps inside it */
	public readonly array $steps;

	private readonly Randomizer $random;

	/** @var list<string> the names to choose from, as is the next one */
	private array $plain = self::PLAIN;

	private array $blocks = [...self::TRANSACTIONS, ...self::OTHER_BLOCKS];

	public function __construct(public readonly int $seed, bool $takesLock = true)
	{
		$this->random = new Randomizer(new Mt19937($seed));
		$entries = self::ENTRIES;
		if (!$takesLock) {
			$entries = [...array_diff($entries, self::WITH_LOCK), 'command'];
			$hooked = [...CacheSteps::NAMES, ...QueueSteps::NAMES, ...TransactionSteps::NAMES];
			$this->plain = [...array_unique(array_diff(self::PLAIN, self::WITH_LOCK)), ...$hooked, ...$hooked];
			$hooked = [...CacheSteps::BLOCKS, ...QueueSteps::BLOCKS, ...TransactionSteps::BLOCKS];
			$this->blocks = [...array_diff($this->blocks, self::WITH_LOCK), ...$hooked];
		}
		$this->entry = $entries[$seed % count($entries)];
		$this->steps = $this->generate(0, $this->entry === 'synchronous job in a transaction');
	}

	public function __toString(): string
	{
		return "$this->entry " . self::describe($this->steps);
	}

	/** Returns one of the pauses that the program makes, counted from 0. */
	public function choosePause(int $pauses): int
	{
		return $this->random->getInt(0, $pauses - 1);
	}

	/** Whether a block of that name contains the step, at any depth. */
	public function has(string $step, string $inside): bool
	{
		$isInner = static fn (array $found): bool => self::find($step, $found[1]) !== [];
		return array_filter(self::find($inside, $this->steps), $isInner) !== [];
	}

	private static function find(string $name, array $steps): array
	{
		$search = static fn (array $step): array => $step[0] === $name ? [$step] : self::find($name, $step[1]);
		return array_merge(...array_map($search, $steps));
	}

	private function generate(int $depth, bool $isInTransaction): array
	{
		$steps = [];
		for ($count = $depth === 0 ? $this->random->getInt(3, 6) : $this->random->getInt(1, 3); $count > 0; $count--) {
			if ($depth === 3 || $this->random->getInt(1, 10) > 4 - $depth) {
				$steps[] = [$this->choose($this->plain, $isInTransaction), []];
				continue;
			}
			$block = $this->choose($this->blocks, $isInTransaction);
			$begins = in_array($block, [...self::TRANSACTIONS, ...TransactionSteps::BLOCKS], true);
			$steps[] = [$block, $this->generate($depth + 1, $isInTransaction || $begins)];
		}
		return $steps;
	}

	private function choose(array $names, bool $isInTransaction): string
	{
		do {
			$name = $names[$this->random->getInt(0, count($names) - 1)];
			$isExcluded = in_array($name, self::NOT_IN_TRANSACTION, true) || Differences::refuseInTransaction($name);
		} while ($isInTransaction && $isExcluded);
		return $name;
	}

	private static function describe(array $steps): string
	{
		$one = static fn (array $step): string => $step[0] . ($step[1] === [] ? '' : ' ' . self::describe($step[1]));
		return '{ ' . implode(', ', array_map($one, $steps)) . ' }';
	}
}
