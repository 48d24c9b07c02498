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

/** Runs a program once, and notes what the program itself can know. Checks compares that with the database. */
final class Execution
{
	/** Neither the job nor its caller has thrown. */
	public bool $hasSucceeded = true;

	/** The job has begun, so a later fence is larger than its own. */
	public bool $hasBegun = false;

	/** @var list<string> each exception that the program has met, with its causes, as "Class: message" */
	public array $problems = [];

	/** @var list<Call> */
	public array $calls = [];

	/** @var list<string> the ids that the rival has committed */
	public array $rivalsIds = [];

	/** @var list<bool> for each time that the rival came, whether it got its rows */
	public array $rivalsLuck = [];

	/** @var array<string, true> the unusual things that have happened, by name */
	public array $events = [];

	/** @var list<array{marks: list<string>, calls: list<Call>}> what each open transaction would commit */
	private array $transactions = [];

	/** @var list<Call> those whose callbacks are running */
	private array $running = [];

	/** The manual tells the caller of once() to let the exception pass, up to the outermost transaction. */
	private bool $mustRollBack = false;

	/** The open transaction has gone on after a database error, so its commit may be a rollback. */
	private bool $isInDoubt = false;

	/**
	 * @param bool $usesRedisLock false: the control, which takes no lock, and keeps its ids in a table of its own
	 * @param string $attempt keeps the marks of a retry apart
	 */
	public function __construct(
		private readonly Frontend $frontend,
		private readonly Database $database,
		private readonly Trace $trace,
		private readonly bool $usesRedisLock,
		private readonly string $attempt = 'w',
	) {
	}

	/** @param list<Step> $program */
	public function run(array $program): void
	{
		try {
			$this->steps($program);
		} catch (Throwable $problem) {
			$this->note($problem);
			$this->hasSucceeded = false;
		}
	}

	public function hasMet(string $pattern): bool
	{
		return preg_grep($pattern, $this->problems) !== [];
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
		$counters = $this->database->counters();
		match ($step->kind) {
			'job' => $this->job($body),
			'write' => $this->write($step, isPrepared: true),
			'rawWrite' => $this->write($step, isPrepared: false),
			'read' => $this->frontend->read('SELECT COUNT(*) FROM marks'),
			'throw' => throw new DomainException('The job has thrown'),
			'error' => $this->frontend->write("INSERT INTO $counters VALUES (100, 0), (1, 0)"),
			'lockTimeout' => $this->lockTimeout(),
			'deadlock' => $this->deadlock(),
			'kill' => $this->kill(),
			'reconnect' => $this->reconnect(),
			'try' => $this->catch($body),
			'transaction' => $this->transaction($this->frontend->transaction(...), $body),
			'fencedTransaction' => $this->transaction($this->frontend->fencedTransaction(...), $body),
			'rolledBack' => $this->rolledBack($body),
			'readOnly' => $this->readOnly($body),
			'asRole' => $this->asRole($body),
			'inTenant' => $this->between($this->database::ENTER_TENANT, $body, $this->database::LEAVE_TENANT),
			'once' => $this->once($step->id, $body),
			'contestedOnce' => $this->contestedOnce($step->id),
			'rivalRecords' => $this->rivalRecords($step->id),
			'commit' => $this->misuse($this->frontend->commit(...)),
			'restart' => $this->misuse($this->restart(...)),
		};
	}

	private function job(Closure $body): void
	{
		$this->hasBegun = true;
		try {
			$this->frontend->job($body, $this->usesRedisLock);
		} catch (Throwable $problem) {
			$this->hasSucceeded = false;
			throw $problem;
		}
	}

	private function write(Step $step, bool $isPrepared): void
	{
		$mark = $this->attempt . $step->number;
		foreach ($this->running as $call) {
			$call->tried[] = $mark;
		}
		$this->frontend->write("INSERT INTO marks VALUES ('$mark')", $isPrepared);
		$this->keep([$mark], []);
	}

	private function lockTimeout(): void
	{
		$this->database->whileRivalHoldsRow(function (bool $holds): void {
			$this->rivalsLuck[] = $holds;
			$this->frontend->write("UPDATE {$this->database->counters()} SET n = 0 WHERE id = 3");
		});
	}

	private function deadlock(): void
	{
		if ($this->transactions !== []) {
			$this->frontend->write("UPDATE {$this->database->counters()} SET n = n + 1 WHERE id = 1");
			$this->database->deadlock($this->frontend->write(...));
		}
	}

	private function kill(): void
	{
		$this->events['kill'] = true;
		$this->database->kill();
	}

	private function reconnect(): void
	{
		if ($this->transactions === []) {
			$this->frontend->reconnect();
		} elseif (!$this->frontend instanceof PlainPdo) {
			$this->misuse($this->frontend->reconnect(...));
		}
	}

	private function catch(Closure $body): void
	{
		try {
			$body();
		} catch (Throwable $problem) {
			// Only the frameworks fail a job that has swallowed its refusal.
			if ($this->mustRollBack || ($this->frontend instanceof PlainPdo && $problem instanceof StaleFenceException)) {
				throw $problem;
			}
			$this->note($problem);
			if ($this->transactions !== [] && !self::isOwn($problem)) {
				$this->isInDoubt = true;
				$this->events['swallowed'] = true;
			}
		}
	}

	/**
	 * @param Closure(Closure): mixed $run runs its argument in a transaction
	 * @return list<string> the marks that the body has written and has not rolled back
	 */
	private function transaction(Closure $run, Closure $body): array
	{
		$this->transactions[] = ['marks' => [], 'calls' => []];
		try {
			$run($body);
			$isInDoubt = $this->isInDoubt;
		} finally {
			['marks' => $marks, 'calls' => $calls] = array_pop($this->transactions);
			if ($this->transactions === []) {
				$this->mustRollBack = $this->isInDoubt = false;
			}
		}
		$this->keep($marks, $isInDoubt ? [] : $calls);
		return $marks;
	}

	/**
	 * @param list<string> $marks
	 * @param list<Call> $calls
	 */
	private function keep(array $marks, array $calls): void
	{
		$innermost = array_key_last($this->transactions);
		if ($innermost !== null) {
			array_push($this->transactions[$innermost]['marks'], ...$marks);
			array_push($this->transactions[$innermost]['calls'], ...$calls);
			return;
		}
		foreach ($calls as $call) {
			$call->isPromised = true;
		}
	}

	private function rolledBack(Closure $body): void
	{
		$this->transaction(function (Closure $body): void {
			$this->frontend->begin();
			try {
				$body();
			} finally {
				$this->frontend->rollBack();
			}
			$this->transactions[array_key_last($this->transactions)] = ['marks' => [], 'calls' => []];
		}, $body);
	}

	private function readOnly(Closure $body): void
	{
		$this->events['readOnly'] = true;
		$declare = fn () => $this->frontend->set('SET TRANSACTION READ ONLY');
		if ($this->database->driver === 'pgsql') {
			$this->transaction($this->frontend->transaction(...), static function () use ($declare, $body): void {
				$declare();
				$body();
			});
		} elseif ($this->transactions === [] && !$this->frontend instanceof PlainPdo) {
			// MySQL takes it only before the transaction, and FenceGuard::check() is a write.
			$declare();
			$this->transaction($this->frontend->transaction(...), $body);
		}
	}

	/** On PostgreSQL, the clerk has no right to the fence table. FenceGuard needs that right. */
	private function asRole(Closure $body): void
	{
		$this->events['role'] = true;
		$role = $this->frontend instanceof PlainPdo ? 'manager' : 'clerk';
		$local = $this->database->driver === 'pgsql' && $this->transactions !== [] ? 'LOCAL ' : '';
		$this->between("SET {$local}ROLE $role", $body, $this->database::LEAVE_ROLE);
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
		$call = $this->calls[] = new Call($id);
		$run = function (Closure $callback) use ($call): void {
			$call->result = $this->usesRedisLock
				? $this->frontend->once($call->id, $callback)
				: $this->onceByHand($call->id, $callback);
		};
		$this->running[] = $call;
		try {
			$call->kept = $this->transaction($run, static function () use ($call, $body): void {
				$call->hasRun = true;
				$body();
			});
		} catch (Throwable $problem) {
			if ($this->transactions !== [] && ($call->isMisused || $problem instanceof NotInTransactionException)) {
				$this->mustRollBack = true;
			}
			throw $problem;
		} finally {
			array_pop($this->running);
		}
		$this->trace->add("once($id): " . json_encode($call->result));
		$this->keep([], $call->result ? [$call] : []);
	}

	private function onceByHand(string $id, Closure $callback): bool
	{
		$this->frontend->transaction(function () use ($id, $callback, &$isNew): void {
			$isNew = $this->frontend->write($this->database->insertUnlessPresent('done', "'$id'")) === 1;
			if ($isNew) {
				$callback();
			}
		});
		return $isNew;
	}

	/** The rival has inserted the id and has not committed, so once() waits until its timeout. */
	private function contestedOnce(string $id): void
	{
		$this->database->whileRivalHoldsId($id, function (bool $holds) use ($id): void {
			$this->rivalsLuck[] = $holds;
			$this->once($id, static fn () => null);
		});
	}

	private function rivalRecords(string $id): void
	{
		$hasRecorded = $this->rivalsLuck[] = $this->database->rivalRecords($id);
		if ($hasRecorded) {
			$this->rivalsIds[] = $id;
		}
	}

	/** Does what a callback of once() must not do. It does nothing anywhere else. */
	private function misuse(Closure $step): void
	{
		if ($this->running !== []) {
			$this->events['misuse'] = true;
			end($this->running)->isMisused = true;
			$step();
		}
	}

	/** Rolls back and begins again. In between, the rival takes the id. */
	private function restart(): void
	{
		$this->frontend->rollBack();
		$this->rivalRecords(end($this->running)->id);
		$this->frontend->begin();
	}

	private function note(Throwable $problem): void
	{
		for (; $problem !== null; $problem = $problem->getPrevious()) {
			$this->problems[] = $problem::class . ": {$problem->getMessage()}";
			$this->trace->add('! ' . end($this->problems));
		}
	}

	private static function isOwn(Throwable $problem): bool
	{
		return $problem instanceof DomainException;
	}
}
