<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Random\Engine\Mt19937;
use Random\Randomizer;
use RedisLock\Symfony\Tests\NoRival\NoLock\FormSteps;
use RedisLock\Symfony\Tests\NoRival\NoLock\MessageSteps;
use Stringable;
use Symfony\Component\Scheduler\Schedule;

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

	private const WITH_LOCK = ['sendLocked', 'decline', 'once', 'run', 'dispatch'];

	private const STARTS_WITHOUT_LOCK = ['controller', 'synchronous', 'inTransaction', 'queued', 'scheduled'];

	public readonly string $start;

	/** "plain", or "transactional" for a bus with doctrine_transaction. */
	public readonly string $bus;

	/** Null: the program takes no lock at all. */
	public readonly ?string $lock;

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

	/** @var list<string> */
	private array $blocks = self::BLOCKS;

	public function __construct(public readonly int $seed, bool $takesLock = true)
	{
		$this->random = new Randomizer(new Mt19937($seed));
		$starts = $takesLock ? self::STARTS : self::STARTS_WITHOUT_LOCK;
		if (!class_exists(Schedule::class)) {
			$starts = array_values(array_diff($starts, ['scheduled', 'scheduledRun']));
		}
		$this->start = $starts[$seed % count($starts)];
		$this->bus = $this->pick(['plain', 'transactional']);
		if ($takesLock) {
			$this->generate();
		} else {
			$this->generateWithoutLock();
		}
	}

	public function __toString(): string
	{
		$steps = implode(' ', $this->steps);
		if ($this->lock === null) {
			return "seed $this->seed, $this->start, $this->bus bus: $steps";
		}
		return "seed $this->seed, $this->start, $this->bus bus, moment $this->moment: " . implode(' ', $this->before)
			. " lock($this->lock) { $steps }";
	}

	private function generate(): void
	{
		$this->lock = $this->pick(['account:1', 'invoice:1', 'billing']);
		$hasCaller = !in_array($this->start, ['queued', 'scheduled'], true);
		$this->before = $this->sequence(self::BEFORE_LOCK, $hasCaller ? $this->random->getInt(0, 3) : 0, 0);
		$steps = $this->sequence(self::SIMPLE, $this->random->getInt(2, 6), 2);
		$isEditAction = $this->start === 'controller' && $this->pick([true, false]);
		$this->steps = $isEditAction ? [...$steps, ...$this->sequence(['form'], 1, 0)] : $steps;
		$this->moment = $this->random->getInt(0, $this->size);
		$this->isNeighborSlow = $this->pick([true, false]);
	}

	private function generateWithoutLock(): void
	{
		$this->lock = null;
		$this->blocks = [...array_diff(self::BLOCKS, self::WITH_LOCK), ...MessageSteps::BLOCKS];
		$everyday = array_unique(array_diff(self::SIMPLE, self::WITH_LOCK));
		$hooked = [...FormSteps::NAMES, ...MessageSteps::NAMES];
		$this->steps = $this->sequence([...$everyday, ...$hooked, ...$hooked], $this->random->getInt(3, 6), 2);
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
			$name = $this->pick($isBlock ? $this->blocks : $names);
			$steps[] = new Step($name, $this->pick([1, 1, 2]), $amount, $inner);
		}
		return $steps;
	}

	private function pick(array $choices): mixed
	{
		return $choices[$this->random->getInt(0, count($choices) - 1)];
	}
}
