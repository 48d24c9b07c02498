<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Steps;

use Closure;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Tests\Transactions\Call;
use RedisLock\Tests\Transactions\Databases\Database;
use RedisLock\Tests\Transactions\Excuse;
use RedisLock\Tests\Transactions\Excuses;
use RedisLock\Tests\Transactions\Frontends\Frontend;
use RedisLock\Tests\Transactions\OnceByHand;
use RedisLock\Tests\Transactions\Outcome;
use RedisLock\Tests\Transactions\Trace;
use RedisLock\Tests\Transactions\Transactions;
use Throwable;

/** The steps that call once(), take its id, or end its transaction. */
final class OnceSteps
{
	public function __construct(
		private readonly Frontend $frontend,
		private readonly Database $database,
		private readonly Trace $trace,
		private readonly Outcome $outcome,
		private readonly Transactions $transactions,
		private readonly Excuses $excuses,
		private readonly TransactionSteps $transactionSteps,
		private readonly bool $usesRedisLock,
	) {
	}

	public function once(string $id, Closure $body): bool
	{
		$call = $this->outcome->calls[] = new Call($id);
		$callback = static function () use ($call, $body): void {
			$call->hasRun = true;
			$body();
		};
		$once = $this->usesRedisLock
			? $this->frontend->once(...)
			: (new OnceByHand($this->frontend, $this->database))->run(...);
		$this->transactions->running[$this->transactions->depth() + 1] = $call;
		try {
			$call->kept = $this->transactionSteps->transaction(static fn () => $call->result = $once($id, $callback));
		} catch (Throwable $problem) {
			if ($this->transactions->isOpen() && ($call->isMisused || $problem instanceof NotInTransactionException)) {
				$this->transactions->mustRollBack = true;
			}
			if ($this->transactions->isOpen()) {
				$this->excuses->failedInTransaction($problem);
			}
			throw $problem;
		} finally {
			array_pop($this->transactions->running);
		}
		$this->trace->add("once($id): " . json_encode($call->result));
		if ($call->result) {
			$this->transactions->add($call);
		}
		return $call->result;
	}

	/** The rival has inserted the id and has not committed, so once() waits until its timeout. */
	public function contestedOnce(string $id): void
	{
		$this->database->whileRivalHoldsId($id, function (bool $holds) use ($id): void {
			$this->outcome->rivalsLuck[] = $holds;
			$this->once($id, static fn () => null);
		});
	}

	public function rivalRecords(string $id): void
	{
		$hasRecorded = $this->outcome->rivalsLuck[] = $this->database->rivalRecords($id);
		if ($hasRecorded) {
			$this->outcome->rivalsIds[] = $id;
		}
	}

	/** It does nothing unless the innermost transaction is that of once(). */
	public function endTransactionOfOnce(Closure $end): void
	{
		if (isset($this->transactions->running[$this->transactions->depth()])) {
			$this->misuse($end);
		}
	}

	public function misuse(Closure $step): void
	{
		end($this->transactions->running)->isMisused = true;
		$this->excuses->add(Excuse::Misuse);
		$step();
	}

	/** Rolls back and begins again. In between, the rival takes the id. */
	public function restart(): void
	{
		$this->frontend->rollBack();
		$this->rivalRecords(end($this->transactions->running)->id);
		$this->frontend->begin();
	}
}
