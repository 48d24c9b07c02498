<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Steps;

use Closure;
use RedisLock\Tests\Transactions\Databases\Database;
use RedisLock\Tests\Transactions\Excuse;
use RedisLock\Tests\Transactions\Excuses;
use RedisLock\Tests\Transactions\Frontends\Frontend;
use RedisLock\Tests\Transactions\Frontends\PlainPdo;
use RedisLock\Tests\Transactions\Outcome;
use RedisLock\Tests\Transactions\Transactions;
use Throwable;

/** The steps that begin and end a transaction, or a savepoint inside another. */
final class TransactionSteps
{
	public function __construct(
		private readonly Frontend $frontend,
		private readonly Database $database,
		private readonly Outcome $outcome,
		private readonly Transactions $transactions,
		private readonly Excuses $excuses,
	) {
	}

	/** @return list<string> as Transactions::run() */
	public function transaction(Closure $transaction): array
	{
		if ($this->transactions->isOpen()) {
			return $this->transactions->run($transaction);
		}
		$this->excuses->beginning();
		try {
			return $this->transactions->run($transaction);
		} catch (Throwable $problem) {
			if ($this->database->hasRefusedCommit()) {
				$this->excuses->add(Excuse::LeftOpen);
			}
			throw $problem;
		} finally {
			$this->database->endReading();
		}
	}

	public function plain(Closure $body): void
	{
		$this->transaction(fn () => $this->frontend->transaction($body));
	}

	public function rolledBack(Closure $body): void
	{
		$this->transaction(fn () => $this->beginAndRollBack($body));
	}

	public function repeatedCommit(Closure $body): void
	{
		$this->transaction(fn () => $this->repeatCommit($body));
	}

	/** Only the outermost transaction can be retried. */
	public function retried(Closure $body): void
	{
		if ($this->transactions->isOpen()) {
			$this->plain($body);
			return;
		}
		$attempts = 0;
		$attempt = function () use ($body, &$attempts): void {
			$this->transactions->isRetrying = ++$attempts > 1;
			if ($this->transactions->isRetrying) {
				$this->database->endReading();
				$this->transactions->restarted();
			}
			$this->excuses->noting($body);
		};
		try {
			$this->transaction(fn () => $this->frontend->retriedTransaction($attempt));
		} finally {
			$this->transactions->isRetrying = false;
		}
	}

	public function fencedTransaction(Closure $body): void
	{
		$this->outcome->mayHaveLockedFence = true;
		$hasBegun = false;
		$callback = static function () use ($body, &$hasBegun): void {
			$hasBegun = true;
			$body();
		};
		try {
			$this->transaction(fn () => $this->frontend->fencedTransaction($callback));
		} catch (Throwable $problem) {
			if (!$hasBegun && str_contains($problem->getMessage(), '[25006]')) {
				$this->excuses->add(Excuse::NoClaim);
			}
			throw $problem;
		}
	}

	public function readOnly(Closure $body): void
	{
		$declare = fn () => $this->frontend->set('SET TRANSACTION READ ONLY');
		if ($this->database->driver === 'pgsql') {
			$this->transaction(fn () => $this->frontend->transaction(static function () use ($declare, $body): void {
				$declare();
				$body();
			}));
		} elseif (!$this->transactions->isOpen() && !$this->frontend instanceof PlainPdo) {
			// MySQL takes it only before the transaction, and FenceGuard::check() is a write.
			$declare();
			$this->plain($body);
		}
	}

	public function thenReadOnly(): void
	{
		if ($this->transactions->isOpen()) {
			$this->frontend->set('SET TRANSACTION READ ONLY');
		}
	}

	private function repeatCommit(Closure $body): void
	{
		$this->frontend->begin();
		try {
			$body();
		} catch (Throwable $problem) {
			$this->frontend->rollBack();
			throw $problem;
		}
		try {
			$this->frontend->commit();
		} catch (Throwable $problem) {
			if ($this->transactions->depth() > 1) {
				throw $problem;
			}
			$this->excuses->note($problem);
			$this->excuses->add(Excuse::RepeatedCommit);
			$this->database->endReading();
			$this->frontend->commit();
		}
	}

	private function beginAndRollBack(Closure $body): void
	{
		$this->frontend->begin();
		try {
			$body();
		} finally {
			$this->frontend->rollBack();
		}
		$this->transactions->rolledBack();
	}
}
