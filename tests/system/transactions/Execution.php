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

	/** What others do to a transaction. They leave its second attempt alone. */
	private const DISTURBANCES = ['lockTimeout', 'deadlock', 'contestedOnce', 'reader'];

	private readonly Transactions $transactions;

	private readonly Excuses $excuses;

	private readonly Observations $observations;

	/** @var array<int, Call> those whose callbacks are running, by the depth of their transactions */
	private array $running = [];

	/** @var list<Throwable> the exceptions that the program still holds, as a log or a retry loop does */
	private array $kept = [];

	/** A transaction is in its second attempt. */
	private bool $isRetrying = false;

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
		$this->transactions = new Transactions($outcome);
		$this->excuses = new Excuses($trace, $outcome, $usesRedisLock);
		$this->observations = new Observations($frontend, $trace, $outcome);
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
			if ($this->isRetrying && in_array($step->kind, self::DISTURBANCES, true)) {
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
			'write' => $this->write($step, isPrepared: true),
			'rawWrite' => $this->write($step, isPrepared: false),
			'read' => $this->read(),
			'throw' => throw new DomainException('The job has thrown'),
			'error' => $this->frontend->write($this->database->duplicate()),
			'orphan' => $this->frontend->write($this->database->orphan()),
			'reader' => $this->reader(),
			'script' => $this->script($step, Script::from($step->id)),
			'lockTimeout' => $this->lockTimeout(),
			'deadlock' => $this->deadlock(),
			'kill' => $this->kill(),
			'reconnect' => $this->reconnect(),
			'try' => $this->catch($body, keeps: false),
			'keep' => $this->catch($body, keeps: true),
			'retried' => $this->retried($body),
			'repeatedCommit' => $this->transaction(fn () => $this->repeatCommit($body)),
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
		$this->outcome->isInCallersTransaction = $this->isInTransaction();
		$this->outcome->mayHaveLockedFence = $this->outcome->isInCallersTransaction || $this->frontend instanceof PlainPdo;
		try {
			// A refusal takes the place of the job's own exception, so that is noted before.
			$this->frontend->job(fn () => $this->noting($body), $this->usesRedisLock);
		} catch (Throwable $problem) {
			$this->outcome->hasSucceeded = false;
			$this->excuses->jobFailed($problem);
			throw $problem;
		}
	}

	private function write(Step $step, bool $isPrepared): int
	{
		$mark = $this->mark($step);
		$rows = $this->frontend->write($this->insertion($mark), $isPrepared);
		$this->transactions->add($mark);
		return $rows;
	}

	private function mark(Step $step, string $suffix = ''): string
	{
		$mark = $this->attempt . $step->number . ($this->isRetrying ? 'again' : '') . $suffix;
		$this->outcome->tried[] = $mark;
		foreach ($this->running as $call) {
			$call->tried[] = $mark;
		}
		return $mark;
	}

	private function insertion(string $mark): string
	{
		return $this->database->insertion($mark, id: crc32($mark) >> 1);
	}

	private function script(Step $step, Script $script): ?int
	{
		if ($script->begins() && $this->isInTransaction()) {
			return null;
		}
		$before = count($this->outcome->tried);
		$sql = $script->sql($this->database, fn (string $suffix) => $this->insertion($this->mark($step, $suffix)));
		$marks = array_slice($this->outcome->tried, $before);
		if (!$this->isInTransaction()) {
			$this->excuses->scriptOutsideTransaction($script, $sql, $marks);
		}
		$send = function () use ($sql, $marks, &$rows): void {
			$rows = $this->frontend->write($sql, isPrepared: false);
			array_map($this->transactions->add(...), $marks);
		};
		match ($script) {
			Script::Tenant, Script::BothSchemas => $this->inTenant($send, isEnteredByBody: true),
			Script::NoForeignKeys => $this->between(null, $send, $this->database::FOREIGN_KEYS_ON),
			Script::NotCommitting => $this->rollBackAfterError($send),
			default => $send(),
		};
		return $rows;
	}

	private function rollBackAfterError(Closure $send): void
	{
		try {
			$send();
		} catch (Throwable $problem) {
			// SQLite refuses a ROLLBACK if the script has not begun.
			$this->catch(fn () => $this->frontend->set('ROLLBACK'), keeps: false);
			throw $problem;
		}
	}

	private function read(): int
	{
		[$count] = $this->frontend->read("SELECT COUNT(*) FROM marks WHERE mark NOT LIKE '%half'");
		$this->excuses->hasRead = $this->isInTransaction();
		return $count;
	}

	/** The next commit of this transaction is busy. */
	private function reader(): void
	{
		if ($this->isInTransaction()) {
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

	private function catch(Closure $body, bool $keeps): void
	{
		try {
			$body();
		} catch (Throwable $problem) {
			// Only the frameworks fail a job that has swallowed its refusal.
			$isPlainRefusal = $this->frontend instanceof PlainPdo && $problem instanceof StaleFenceException;
			if ($this->transactions->mustRollBack || $isPlainRefusal) {
				throw $problem;
			}
			if ($keeps) {
				$this->kept[] = $problem;
			}
			$text = $this->excuses->note($problem);
			if ($this->isInTransaction() && str_contains($text, '[25006]')) {
				$this->excuses->hasTriedToWrite = true;
			}
			// The failed rollback to a savepoint can hide the deadlock that has ended the transaction.
			$hasEnded = preg_match(self::ENDED_BY_MYSQL, $text)
				|| ($this->outcome->mayLoseCount && preg_match('/1305 SAVEPOINT/', $text));
			if ($this->isInTransaction() && ($hasEnded || $this->database->isAborted())) {
				$this->transactions->isLost = true;
				$this->excuses->add(Excuse::WentOn);
			}
		}
	}

	/** @return list<string> as Transactions::run() */
	private function transaction(Closure $transaction): array
	{
		if ($this->isInTransaction()) {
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

	/** Only the outermost transaction can be retried. */
	private function retried(Closure $body): void
	{
		if ($this->isInTransaction()) {
			$this->transaction(fn () => $this->frontend->transaction($body));
			return;
		}
		$attempts = 0;
		$attempt = function () use ($body, &$attempts): void {
			$this->isRetrying = ++$attempts > 1;
			if ($this->isRetrying) {
				$this->database->endReading();
				$this->transactions->restarted();
			}
			$this->noting($body);
		};
		try {
			$this->transaction(fn () => $this->frontend->retriedTransaction($attempt));
		} finally {
			$this->isRetrying = false;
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
		$needsRights = preg_match($this->outcome->hasBegun ? '/tenant|schemas/i' : '/tenant|schemas|once/i', (string) $step) === 1;
		$role = $this->frontend instanceof PlainPdo || $needsRights ? 'manager' : 'clerk';
		$local = $this->database->driver === 'pgsql' && $this->isInTransaction() ? 'LOCAL ' : '';
		$this->between("SET {$local}ROLE $role", $body, $this->database::LEAVE_ROLE);
	}

	private function inTenant(Closure $body, bool $isEnteredByBody = false): void
	{
		$this->excuses->hasSwitchedSchema = $this->isInTransaction();
		$isInOnce = $this->running !== [];
		$before = count($this->outcome->problems);
		$enter = $isEnteredByBody ? null : $this->database::ENTER_TENANT;
		try {
			$this->noting(fn () => $this->between($enter, $body, $this->database::LEAVE_TENANT));
		} finally {
			$problems = array_slice($this->outcome->problems, $before);
			if ($isInOnce && preg_grep('/NotInTransactionException/', $problems) !== []) {
				$this->excuses->add(Excuse::OtherSchema);
			}
		}
	}

	private function between(?string $enter, Closure $body, string $leave): void
	{
		if ($enter !== null) {
			$this->frontend->set($enter);
		}
		try {
			$body();
		} finally {
			$this->frontend->set($leave);
		}
	}

	private function once(string $id, Closure $body): bool
	{
		$call = $this->outcome->calls[] = new Call($id);
		$callback = static function () use ($call, $body): void {
			$call->hasRun = true;
			$body();
		};
		$once = $this->usesRedisLock
			? $this->frontend->once(...)
			: (new OnceByHand($this->frontend, $this->database))->run(...);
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
		return $call->result;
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
		$this->excuses->add(Excuse::Misuse);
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

	private function noting(Closure $work): void
	{
		try {
			$work();
		} catch (Throwable $problem) {
			$this->excuses->note($problem);
			throw $problem;
		}
	}
}
