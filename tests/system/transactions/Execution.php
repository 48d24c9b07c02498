<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions;

use Closure;
use DomainException;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Tests\Transactions\Databases\Database;
use RedisLock\Tests\Transactions\Frontends\Frontend;
use RedisLock\Tests\Transactions\Frontends\PlainPdo;
use Throwable;

/** Runs the steps of a program once, and notes in an Outcome what it sees. */
final class Execution
{
	private const ENDED_BY_MYSQL = '/Deadlock found|gone away|Lost connection|was killed/';

	private const LOST_COUNT = '/SAVEPOINT \w+ does not exist|(no|already an) active transaction/i';

	private readonly Transactions $transactions;

	/** @var array<int, Call> those whose callbacks are running, by the depth of their transactions */
	private array $running = [];

	private int $marksBeforeTransaction = 0;

	private bool $isInCallersTransaction = false;

	/** Inside the last transaction. */
	private bool $hasSwitchedSchema = false;

	/** Inside the last transaction. */
	private bool $hasRead = false;

	/** Inside the last transaction, the program has caught the error of a write under READ ONLY. */
	private bool $hasTriedToWrite = false;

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
		private readonly string $attempt,
	) {
		$this->transactions = new Transactions();
	}

	/** @param list<Step> $program */
	public function run(array $program): void
	{
		try {
			$this->steps($program);
		} catch (Throwable $problem) {
			$this->note($problem);
			$this->outcome->hasSucceeded = false;
		}
	}

	/** @param list<Step> $steps */
	private function steps(array $steps): void
	{
		foreach ($steps as $step) {
			$this->database->awaitClosed();
			$this->trace->add("# $step->kind $step->number");
			$this->step($step, fn () => $this->steps($step->body));
		}
	}

	private function step(Step $step, Closure $body): void
	{
		match ($step->kind) {
			'job' => $this->job($body),
			'request' => $body(),
			'write' => $this->write($step, isPrepared: true),
			'rawWrite' => $this->write($step, isPrepared: false),
			'read' => $this->read(),
			'throw' => throw new DomainException('The job has thrown'),
			'error' => $this->frontend->write("INSERT INTO {$this->database->counters()} VALUES (0, 0)"),
			'lockTimeout' => $this->lockTimeout(),
			'deadlock' => $this->deadlock(),
			'kill' => $this->kill(),
			'reconnect' => $this->reconnect(),
			'try' => $this->catch($body),
			'transaction' => $this->transaction(fn () => $this->frontend->transaction($body)),
			'fencedTransaction' => $this->fencedTransaction($body),
			'rolledBack' => $this->transaction(fn () => $this->beginAndRollBack($body)),
			'readOnly' => $this->readOnly($body),
			'thenReadOnly' => $this->isInTransaction() ? $this->frontend->set('SET TRANSACTION READ ONLY') : null,
			'asRole' => $this->asRole($step, $body),
			'inTenant' => $this->inTenant($body),
			'once' => $this->once($step->id, $body),
			'contestedOnce' => $this->contestedOnce($step->id),
			'rivalRecords' => $this->rivalRecords($step->id),
			'commit' => $this->endTransactionOfOnce($this->frontend->commit(...)),
			'restart' => $this->endTransactionOfOnce($this->restart(...)),
		};
	}

	private function job(Closure $body): void
	{
		$this->outcome->hasBegun = true;
		$this->isInCallersTransaction = $this->isInTransaction();
		$this->outcome->mayHaveLockedFence = $this->isInCallersTransaction || $this->frontend instanceof PlainPdo;
		try {
			// A refusal takes the place of the job's own exception, so that is noted before.
			$this->frontend->job(fn () => $this->noting($body), $this->usesRedisLock);
		} catch (Throwable $problem) {
			$this->outcome->hasSucceeded = false;
			throw $problem;
		}
	}

	private function write(Step $step, bool $isPrepared): void
	{
		$mark = $this->outcome->tried[] = $this->attempt . $step->number;
		foreach ($this->running as $call) {
			$call->tried[] = $mark;
		}
		$this->frontend->write("INSERT INTO marks VALUES ('$mark')", $isPrepared);
		$this->transactions->add($mark);
	}

	private function read(): void
	{
		$this->frontend->read('SELECT COUNT(*) FROM marks');
		$this->hasRead = $this->isInTransaction();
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
		if ($this->isInTransaction()) {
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
		if ($this->isInTransaction() && !($this->usesRedisLock && isset($this->running[1]))) {
			$this->outcome->mayLoseCount = true;
		}
	}

	private function reconnect(): void
	{
		if (!$this->isInTransaction()) {
			$this->frontend->reconnect();
		} elseif ($this->running !== [] && !$this->frontend instanceof PlainPdo) {
			$this->misuse($this->frontend->reconnect(...));
		}
	}

	private function catch(Closure $body): void
	{
		try {
			$body();
		} catch (Throwable $problem) {
			// Only the frameworks fail a job that has swallowed its refusal.
			$isPlainRefusal = $this->frontend instanceof PlainPdo && $problem instanceof StaleFenceException;
			if ($this->transactions->mustRollBack || $isPlainRefusal) {
				throw $problem;
			}
			$text = $this->note($problem);
			if ($this->isInTransaction() && str_contains($text, '[25006]')) {
				$this->hasTriedToWrite = true;
			}
			// The failed rollback to a savepoint can hide the deadlock that has ended the transaction.
			$hasEnded = preg_match(self::ENDED_BY_MYSQL, $text)
				|| ($this->outcome->mayLoseCount && preg_match('/1305 SAVEPOINT/', $text));
			if ($this->isInTransaction() && ($hasEnded || $this->database->isAborted())) {
				$this->transactions->isLost = true;
				$this->excuse(Excuse::WentOn);
			}
		}
	}

	/** @return list<string> as Transactions::run() */
	private function transaction(Closure $transaction): array
	{
		if (!$this->isInTransaction()) {
			$this->marksBeforeTransaction = count($this->outcome->tried);
			$this->hasSwitchedSchema = $this->hasRead = $this->hasTriedToWrite = false;
		}
		return $this->transactions->run($transaction);
	}

	private function fencedTransaction(Closure $body): void
	{
		$this->outcome->mayHaveLockedFence = true;
		$this->transaction(fn () => $this->frontend->fencedTransaction($body));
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

	private function readOnly(Closure $body): void
	{
		$declare = fn () => $this->frontend->set('SET TRANSACTION READ ONLY');
		if ($this->database->driver === 'pgsql') {
			$this->transaction(fn () => $this->frontend->transaction(static function () use ($declare, $body): void {
				$declare();
				$body();
			}));
		} elseif (!$this->isInTransaction() && !$this->frontend instanceof PlainPdo) {
			// MySQL takes it only before the transaction, and FenceGuard::check() is a write.
			$declare();
			$this->transaction(fn () => $this->frontend->transaction($body));
		}
	}

	/**
	 * On PostgreSQL, the clerk has no rights to the fence table. FenceGuard needs them, and so do a new claim and an id
	 * without a lock.
	 */
	private function asRole(Step $step, Closure $body): void
	{
		$needsRights = preg_match($this->outcome->hasBegun ? '/inTenant/' : '/inTenant|once/i', (string) $step) === 1;
		$role = $this->frontend instanceof PlainPdo || $needsRights ? 'manager' : 'clerk';
		$local = $this->database->driver === 'pgsql' && $this->isInTransaction() ? 'LOCAL ' : '';
		$this->between("SET {$local}ROLE $role", $body, $this->database::LEAVE_ROLE);
	}

	private function inTenant(Closure $body): void
	{
		$this->hasSwitchedSchema = $this->isInTransaction();
		$isInOnce = $this->running !== [];
		$before = count($this->outcome->problems);
		try {
			$this->noting(fn () => $this->between($this->database::ENTER_TENANT, $body, $this->database::LEAVE_TENANT));
		} finally {
			$problems = array_slice($this->outcome->problems, $before);
			if ($isInOnce && preg_grep('/NotInTransactionException/', $problems) !== []) {
				$this->excuse(Excuse::OtherSchema);
			}
		}
	}

	private function between(string $enter, Closure $body, string $leave): void
	{
		$this->frontend->set($enter);
		try {
			$body();
		} finally {
			$this->frontend->set($leave);
		}
	}

	private function once(string $id, Closure $body): void
	{
		$call = $this->outcome->calls[] = new Call($id);
		$callback = static function () use ($call, $body): void {
			$call->hasRun = true;
			$body();
		};
		$once = $this->usesRedisLock ? $this->frontend->once(...) : $this->onceByHand(...);
		$this->running[$this->transactions->depth() + 1] = $call;
		try {
			$call->kept = $this->transaction(static fn () => $call->result = $once($id, $callback));
		} catch (Throwable $problem) {
			if ($this->isInTransaction() && ($call->isMisused || $problem instanceof NotInTransactionException)) {
				$this->transactions->mustRollBack = true;
			}
			throw $problem;
		} finally {
			array_pop($this->running);
		}
		$this->trace->add("once($id): " . json_encode($call->result));
		if ($call->result) {
			$this->transactions->add($call);
		}
	}

	private function onceByHand(string $id, Closure $callback): bool
	{
		$this->frontend->transaction(function () use ($id, $callback, &$isNew): void {
			try {
				$isNew = $this->frontend->write($this->database->insertUnlessPresent('done', "'$id'")) === 1;
				if ($isNew) {
					$callback();
				}
			} catch (Throwable $problem) {
				$this->frontend->emptySavepoint();
				throw $problem;
			}
		});
		return $isNew;
	}

	/** The rival has inserted the id and has not committed, so once() waits until its timeout. */
	private function contestedOnce(string $id): void
	{
		$this->database->whileRivalHoldsId($id, function (bool $holds) use ($id): void {
			$this->outcome->rivalsLuck[] = $holds;
			$this->once($id, static fn () => null);
		});
	}

	private function rivalRecords(string $id): void
	{
		$hasRecorded = $this->outcome->rivalsLuck[] = $this->database->rivalRecords($id);
		if ($hasRecorded) {
			$this->outcome->rivalsIds[] = $id;
		}
	}

	/** It does nothing unless the innermost transaction is that of once(). */
	private function endTransactionOfOnce(Closure $end): void
	{
		if (isset($this->running[$this->transactions->depth()])) {
			$this->misuse($end);
		}
	}

	private function misuse(Closure $step): void
	{
		end($this->running)->isMisused = true;
		$this->excuse(Excuse::Misuse);
		$step();
	}

	/** Rolls back and begins again. In between, the rival takes the id. */
	private function restart(): void
	{
		$this->frontend->rollBack();
		$this->rivalRecords(end($this->running)->id);
		$this->frontend->begin();
	}

	private function isInTransaction(): bool
	{
		return $this->transactions->depth() > 0;
	}

	private function excuse(Excuse $excuse): void
	{
		$this->outcome->excuses[$excuse->name] ??= $this->marksBeforeTransaction;
	}

	private function noting(Closure $work): void
	{
		try {
			$work();
		} catch (Throwable $problem) {
			$this->note($problem);
			throw $problem;
		}
	}

	/** @return string the messages of the problem and its causes */
	private function note(Throwable $problem): string
	{
		for ($text = ''; $problem !== null; $problem = $problem->getPrevious()) {
			$line = $this->outcome->problems[] = $problem::class . ": {$problem->getMessage()}";
			$this->trace->add("! $line");
			$text .= "$line\n";
		}
		if ($this->outcome->mayLoseCount && preg_match(self::LOST_COUNT, $text) === 1) {
			$this->excuse(Excuse::LostCount);
		}
		if ($this->hasRead && $this->outcome->atClaim !== null && str_contains($text, 'database is locked')) {
			$this->excuse(Excuse::OldSnapshot);
		}
		$isReadOnly = str_contains($text, '[25006]');
		$hasNoClaim = ($this->hasSwitchedSchema && ($isReadOnly || str_contains($text, 'recorded is missing')))
			|| (($this->isInCallersTransaction || $this->hasTriedToWrite) && $isReadOnly);
		if ($this->usesRedisLock && $hasNoClaim) {
			$this->excuse(Excuse::NoClaim);
		}
		return $text;
	}
}
