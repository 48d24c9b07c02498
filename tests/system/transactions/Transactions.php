<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use Closure;

/** What a program may believe of its own transactions, from the returns and exceptions that it has seen. */
final class Transactions
{
	/** The program has gone on after an error that ended or aborted the open transaction. */
	public bool $isLost = false;

	/** The manual tells the program to let the exception pass, up to the outermost transaction. */
	public bool $mustRollBack = false;

	/** The outermost one is in its second attempt. */
	public bool $isRetrying = false;

	/** @var array<int, Call> the calls of once() whose callbacks are running, by the depth of their transactions */
	public array $running = [];

	/** @var list<list<string|Call>> the marks and the calls that each open one would commit, outermost first */
	private array $open = [];

	public function __construct(private readonly Outcome $outcome)
	{
	}

	public function isOpen(): bool
	{
		return $this->open !== [];
	}

	public function depth(): int
	{
		return count($this->open);
	}

	/**
	 * @param Closure(): mixed $transaction returns after a commit, and throws after a rollback
	 * @return list<string> the marks that it has committed, or has handed to the enclosing transaction
	 */
	public function run(Closure $transaction): array
	{
		$this->open[] = [];
		try {
			$transaction();
			$wasLost = $this->isLost;
		} finally {
			$kept = array_pop($this->open);
			if ($this->open === []) {
				$this->mustRollBack = $this->isLost = false;
			}
		}
		// Without an error, PostgreSQL turns the commit of an aborted transaction into a rollback.
		array_map($this->add(...), $wasLost ? [] : $kept);
		return array_values(array_filter($kept, is_string(...)));
	}

	/** @param string|Call $done a mark that was written, or a call of once() that has returned true */
	public function add(string|Call $done): void
	{
		if ($this->open !== []) {
			$this->open[array_key_last($this->open)][] = $done;
		} elseif ($done instanceof Call) {
			$done->isPromised = true;
		} else {
			$this->outcome->promised[] = $done;
		}
	}

	/** The outermost transaction was rolled back, and has begun again. */
	public function restarted(): void
	{
		$this->rolledBack();
		$this->isLost = false;
		$this->mustRollBack = false;
	}

	public function rolledBack(): void
	{
		$this->open[array_key_last($this->open)] = [];
	}
}
