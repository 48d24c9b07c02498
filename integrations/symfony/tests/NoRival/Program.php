<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Random\Engine\Mt19937;
use Random\Randomizer;
use Stringable;

/** A random program of everyday steps, which depends only on its seed. */
final class Program implements Stringable
{
	/** How the program gets its lock. See Application::deliver(). */
	private const STARTS = [
		'controller', 'synchronous', 'inTransaction', 'queued', 'scheduled', 'scheduledRun', 'command',
	];

	private const BEFORE_LOCK = [
		'read', 'sum', 'readInvoice', 'readCard', 'list', 'fetchJoin', 'reference', 'change', 'sql', 'add', 'rowLock',
	];

	private const SIMPLE = [
		...self::BEFORE_LOCK, 'save', 'flush', 'refresh', 'export', 'remove', 'clear', 'changeCard', 'form', 'form',
		'pay', 'pay', 'payInvoice', 'payInvoice', 'checkVersion', 'rollBack', 'send', 'sendLocked', 'defer',
		'failOnce', 'decline',
	];

	private const BLOCKS = ['transaction', 'transaction', 'once', 'once', 'once', 'run', 'dispatch', 'attempt'];

	public readonly string $start;

	/** "plain", or "transactional" for a bus with doctrine_transaction. */
	public readonly string $bus;

	public readonly string $lock;

	/** @var list<Step> what the caller does before the lock */
	public readonly array $before;

	/** @var list<Step> */
	public readonly array $steps;

	/** How many steps have begun when Redis restarts, or when the other worker starts. */
	public readonly int $moment;

	/** The other worker keeps its transaction open until the program has ended. */
	public readonly bool $isNeighborSlow;

	private readonly Randomizer $random;

	private int $size = 0;

	public function __construct(public readonly int $seed)
	{
		$this->random = new Randomizer(new Mt19937($seed));
		$this->start = self::STARTS[$seed % count(self::STARTS)];
		$this->bus = $this->pick(['plain', 'transactional']);
		$this->lock = $this->pick(['account:1', 'invoice:1', 'billing']);
		$hasCaller = !in_array($this->start, ['queued', 'scheduled'], true);
		$this->before = $this->sequence(self::BEFORE_LOCK, $hasCaller ? $this->random->getInt(0, 3) : 0, 0);
		$steps = $this->sequence(self::SIMPLE, $this->random->getInt(2, 6), 2);
		$isEditAction = $this->start === 'controller' && $this->pick([true, false]);
		$this->steps = $isEditAction ? [...$steps, ...$this->sequence(['form'], 1, 0)] : $steps;
		$this->moment = $this->random->getInt(0, $this->size);
		$this->isNeighborSlow = $this->pick([true, false]);
	}

	public function __toString(): string
	{
		return "seed $this->seed, $this->start, $this->bus bus, moment $this->moment: " . implode(' ', $this->before)
			. " lock($this->lock) { " . implode(' ', $this->steps) . ' }';
	}

	/**
	 * @param list<string> $names
	 * @return list<Step>
	 */
	private function sequence(array $names, int $length, int $depth): array
	{
		for ($steps = []; count($steps) < $length;) {
			$isBlock = $depth > 0 && $this->random->getInt(1, 10) <= 3;
			$amount = ++$this->size;
			$inner = $isBlock ? $this->sequence($names, $this->random->getInt(1, 3), $depth - 1) : [];
			$steps[] = new Step($this->pick($isBlock ? self::BLOCKS : $names), $this->pick([1, 1, 2]), $amount, $inner);
		}
		return $steps;
	}

	private function pick(array $choices): mixed
	{
		return $choices[$this->random->getInt(0, count($choices) - 1)];
	}
}
