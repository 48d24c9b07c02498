<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use Closure;
use DomainException;
use RedisLock\Tests\Transactions\Databases\Database;
use RedisLock\Tests\Transactions\Frontends\Frontend;
use RedisLock\Tests\Transactions\Frontends\PlainPdo;
use RedisLock\Tests\Transactions\Steps\OnceSteps;
use RedisLock\Tests\Transactions\Steps\StatementSteps;
use RedisLock\Tests\Transactions\Steps\TransactionSteps;
use Throwable;

/** Runs a program once: its job, its catch blocks and what others do to it. Steps/ has the other kinds of steps. */
final class Execution
{
	private const ENDED_BY_MYSQL = '/Deadlock found|gone away|Lost connection|was killed/';

	/** What others do to a transaction. They leave its second attempt alone. */
	private const DISTURBANCES = ['lockTimeout', 'deadlock', 'contestedOnce', 'reader'];

	private readonly Transactions $transactions;

	private readonly Excuses $excuses;

	private readonly Observations $observations;

	private readonly TransactionSteps $transactionSteps;

	private readonly StatementSteps $statementSteps;

	private readonly OnceSteps $onceSteps;

	/** @var list<Throwable> the exceptions that the program still holds, as a log or a retry loop does */
	private array $kept = [];

	/**
	 * @param bool $usesRedisLock false: the control, which takes no lock, and keeps its ids in a table of its own
	 * @param string $attempt keeps the marks of a retry apart
	 */
	public function __construct(
		private readonly Frontend $frontend,
		private readonly Database $database,
		private readonly Trace $trace,
		private readonly Outcome $outcome,
		private readonly bool $usesRedisLock,
		string $attempt,
	) {
		$this->transactions = new Transactions($outcome);
		$this->excuses = new Excuses($trace, $outcome, $usesRedisLock);
		$this->observations = new Observations($frontend, $trace, $outcome);
		$this->transactionSteps = new TransactionSteps(
			$frontend,
			$database,
			$outcome,
			$this->transactions,
			$this->excuses,
		);
		$this->statementSteps = new StatementSteps(
			$frontend,
			$database,
			$outcome,
			$this->transactions,
			$this->excuses,
			$attempt,
		);
		$this->onceSteps = new OnceSteps(
			$frontend,
			$database,
			$trace,
			$outcome,
			$this->transactions,
			$this->excuses,
			$this->transactionSteps,
			$usesRedisLock,
		);
	}

	/** @param list<Step> $program */
	public function run(array $program): void
	{
		try {
			$this->steps($program);
		} catch (Throwable $problem) {
			$this->excuses->note($problem);
			$this->outcome->hasSucceeded = false;
			// A worker holds this exception while it releases the job.
			$this->kept[] = $problem;
		}
	}

	public function dropExceptions(): void
	{
		$this->kept = [];
	}

	/** @param list<Step> $steps */
	private function steps(array $steps): void
	{
		foreach ($steps as $step) {
			if ($this->transactions->isRetrying && in_array($step->kind, self::DISTURBANCES, true)) {
				continue;
			}
			$this->database->awaitClosed();
			$this->trace->add("# $step->kind $step->number");
			$this->observations->of($step, fn () => $this->step($step, fn () => $this->steps($step->body)));
		}
	}

	private function step(Step $step, Closure $body): mixed
	{
		return match ($step->kind) {
			'job' => $this->job($body),
			'request' => $body(),
			'write' => $this->statementSteps->write($step, isPrepared: true),
			'rawWrite' => $this->statementSteps->write($step, isPrepared: false),
			'read' => $this->statementSteps->read(),
			'throw' => throw new DomainException('The job has thrown'),
			'error' => $this->frontend->write($this->database->duplicate()),
			'orphan' => $this->frontend->write($this->database->orphan()),
			'reader' => $this->reader(),
			'script' => $this->statementSteps->script($step, Script::from($step->id)),
			'lockTimeout' => $this->lockTimeout(),
			'deadlock' => $this->deadlock(),
			'kill' => $this->kill(),
			'reconnect' => $this->reconnect(),
			'try' => $this->catch($body, keeps: false),
			'keep' => $this->catch($body, keeps: true),
			'retried' => $this->transactionSteps->retried($body),
			'repeatedCommit' => $this->transactionSteps->repeatedCommit($body),
			'transaction' => $this->transactionSteps->plain($body),
			'fencedTransaction' => $this->transactionSteps->fencedTransaction($body),
			'rolledBack' => $this->transactionSteps->rolledBack($body),
			'readOnly' => $this->transactionSteps->readOnly($body),
			'thenReadOnly' => $this->transactionSteps->thenReadOnly(),
			'asRole' => $this->statementSteps->asRole($step, $body),
			'inTenant' => $this->statementSteps->inTenant($body),
			'once' => $this->onceSteps->once($step->id, $body),
			'contestedOnce' => $this->onceSteps->contestedOnce($step->id),
			'rivalRecords' => $this->onceSteps->rivalRecords($step->id),
			'commit' => $this->onceSteps->endTransactionOfOnce($this->frontend->commit(...)),
			'restart' => $this->onceSteps->endTransactionOfOnce($this->onceSteps->restart(...)),
		};
	}

	private function job(Closure $body): void
	{
		$this->outcome->hasBegun = true;
		$this->outcome->isInCallersTransaction = $this->transactions->isOpen();
		$this->outcome->mayHaveLockedFence = $this->transactions->isOpen() || $this->frontend instanceof PlainPdo;
		try {
			// A refusal takes the place of the job's own exception, so that is noted before.
			$this->frontend->job(fn () => $this->excuses->noting($body), $this->usesRedisLock);
		} catch (Throwable $problem) {
			$this->outcome->hasSucceeded = false;
			if ($this->transactions->isOpen()) {
				$this->excuses->failedInTransaction($problem);
			}
			throw $problem;
		}
	}

	/** The next commit of this transaction is busy. */
	private function reader(): void
	{
		if ($this->transactions->isOpen()) {
			$this->database->beginReading($this->frontend->write(...));
		}
	}

	private function lockTimeout(): void
	{
		$this->database->whileRivalHoldsRow(function (bool $holds): void {
			$this->outcome->rivalsLuck[] = $holds;
			$this->frontend->write("UPDATE {$this->database->counters()} SET n = 0 WHERE id = 3");
		});
	}

	private function deadlock(): void
	{
		if ($this->transactions->isOpen()) {
			$this->frontend->write("UPDATE {$this->database->counters()} SET n = n + 1 WHERE id = 1");
			$this->losesTransaction();
			$this->database->deadlock($this->frontend->write(...));
		}
	}

	private function kill(): void
	{
		$this->outcome->wasKilled = true;
		$this->losesTransaction();
		$this->database->kill();
	}

	/** Where the outermost transaction is that of once(), redislock has to put the framework's count right. */
	private function losesTransaction(): void
	{
		if ($this->transactions->isOpen() && !($this->usesRedisLock && isset($this->transactions->running[1]))) {
			$this->outcome->mayLoseCount = true;
		}
	}

	private function reconnect(): void
	{
		if (!$this->transactions->isOpen()) {
			$this->frontend->reconnect();
		} elseif ($this->transactions->running !== [] && !$this->frontend instanceof PlainPdo) {
			$this->onceSteps->misuse($this->frontend->reconnect(...));
		}
	}

	private function catch(Closure $body, bool $keeps): void
	{
		try {
			$body();
		} catch (Throwable $problem) {
			// Only the frameworks fail a job that has swallowed its refusal.
			$isPlainRefusal = $this->frontend instanceof PlainPdo && $this->frontend->isRefusal($problem);
			if ($this->transactions->mustRollBack || $isPlainRefusal) {
				throw $problem;
			}
			if ($keeps) {
				$this->kept[] = $problem;
			}
			$text = $this->excuses->note($problem);
			if ($this->transactions->isOpen() && str_contains($text, '[25006]')) {
				$this->excuses->hasTriedToWrite = true;
			}
			// The failed rollback to a savepoint can hide the deadlock that has ended the transaction.
			$hasEnded = preg_match(self::ENDED_BY_MYSQL, $text)
				|| ($this->outcome->mayLoseCount && preg_match('/1305 SAVEPOINT/', $text));
			if ($this->transactions->isOpen() && ($hasEnded || $this->database->isAborted())) {
				$this->transactions->isLost = true;
				$this->excuses->add(Excuse::WentOn);
			}
		}
	}
}
