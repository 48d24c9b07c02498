<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

use Closure;
use PDOException;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Tests\Support\Story;
use RedisLock\Pdo\Unfenced;
use RedisLock\Pdo\Writes\Scope;

/** Runs one sequence, with or without the fence, as a job that catches every error and continues. */
final class Runner
{
	private readonly Connection $connection;

	private readonly int $firstRow;

	private Claim $claim;

	private Claim $innerClaim;

	private Scope $scope;

	/** The number of once() callbacks that are running. */
	private int $callbacks = 0;

	private int $position = -1;

	private function __construct(
		private readonly Database $database,
		private readonly Outcome $outcome,
		private readonly bool $isFenced,
	) {
		$this->firstRow = $database->reserveRows();
		$this->connection = new Connection($database, $isFenced);
		$this->startJob('a');
	}

	/** @param list<string> $steps */
	public static function run(Database $database, array $steps, bool $isFenced): Outcome
	{
		$runner = new self($database, new Outcome($steps), $isFenced);
		try {
			$runner->runBlock();
			return $runner->outcome;
		} finally {
			$runner->scope->close();
			$runner->connection->close();
		}
	}

	/** Runs steps until the current callback or the sequence ends, and says whether the last one was "return". */
	private function runBlock(): bool
	{
		while (($step = $this->nextStep()) !== null) {
			if ($step === 'return' || $step === 'throw') {
				return $step === 'return';
			}
			$position = $this->position;
			$error = Story::resultOf(fn () => $this->perform($step));
			if (isset($this->outcome->state)) {
				// The sequence has ended inside this step's callback.
				$this->outcome->errors[$position] = 'unfinished';
				return false;
			}
			if ($error !== null) {
				$this->outcome->errors[$position] = $error;
			}
		}
		$this->outcome->committed = $this->committedRows();
		$reader = new StateReader($this->database, $this->connection, $this->outcome, $this->claim, $this->innerClaim);
		$this->outcome->state = $reader->read($this->firstRow, $this->callbacks);
		return false;
	}

	private function nextStep(): ?string
	{
		return $this->outcome->steps[++$this->position] ?? null;
	}

	/** @return bool|null false for an error that PDO has reported without an exception */
	private function perform(string $step): ?bool
	{
		[$name, $statement] = explode(': ', $step, 2) + [1 => ''];
		return match ($name) {
			'caller' => Unfenced::run(fn () => $this->send($statement)),
			'inner job' => $this->sendInInnerJob($statement),
			'pdo' => $this->sendOnPdo($statement),
			'successor' => $this->overtake($this->claim),
			'successor of the inner job' => $this->overtake($this->innerClaim),
			'successor during' =>
				$this->send($statement, fn () => Story::resultOf(fn () => $this->overtake($this->claim))),
			'next job' => $this->nextJob('a'),
			'next job with a new name' => $this->nextJob("a$this->firstRow"),
			'once' => $this->once(),
			'checkEarly' => $this->connection->fenced?->checkEarly(),
			'closeCursor' => $this->connection->unread = null,
			'connection lost' => $this->database->sessions->kill($this->connection->session),
			'reconnect' => $this->connection->reconnect(),
			default => $this->send($step),
		};
	}

	private function send(string $step, ?Closure $before = null, bool $bypassesFence = false): bool
	{
		$isCovered = $this->database->setUp->isPlainPhp ? $this->callbacks > 0 : $step !== 'EXEMPT';
		$this->outcome->claims[$this->position] = $isCovered ? Scope::claimsOn(Connection::NAME) : [];
		return $this->connection->send($step, $this->firstRow + $this->position, $before, $bypassesFence);
	}

	private function sendInInnerJob(string $step): bool
	{
		$scope = Scope::open([$this->innerClaim], [Connection::NAME]);
		return $scope->run(fn () => $this->send($step), isSettled: static fn () => true);
	}

	private function sendOnPdo(string $step): bool
	{
		$before = $this->committedRows();
		$hasSucceeded = $this->send($step, bypassesFence: true);
		array_push($this->outcome->committedOnPdo, ...array_diff($this->committedRows(), $before));
		return $hasSucceeded;
	}

	private function once(): bool
	{
		$start = $this->position;
		$connection = $this->connection;
		$setUp = $this->database->setUp;
		$id = "$this->firstRow $start";
		$isOutermost = $connection->rollbackStep === null && $this->callbacks === 0 && $setUp->autocommits;
		$call = new OnceCall(new IdRow($id, $this->claim->fence), $isOutermost);
		$this->outcome->onceCalls[$start] = $call;
		$callback = fn () => $this->runCallback($call);
		try {
			if (!$this->isFenced) {
				return $connection->transaction($callback);
			}
			if ($setUp->isPlainPhp) {
				$guard = new FenceGuard($connection->session->pdo);
				return $guard->once($this->claim->name, $this->claim->fence, $id, $callback);
			}
			$level = static fn (): int => $connection->level;
			return $connection->transaction(static fn () => $connection->fenced->onceFor($call->id, $callback, $level));
		} finally {
			if ($this->position === $start) {
				$this->skipCallback();
			}
		}
	}

	private function runCallback(OnceCall $call): void
	{
		$start = $this->position;
		$this->callbacks++;
		$call->hasReturned = $this->runBlock();
		$this->callbacks--;
		$call->steps = array_slice($this->outcome->steps, $start + 1, $this->position - $start, preserve_keys: true);
		$call->leftResultUnread = $this->connection->unread !== null;
		if (!$call->hasReturned) {
			throw new PDOException('The callback has failed');
		}
	}

	private function skipCallback(): void
	{
		$depth = 1;
		while ($depth > 0 && ($step = $this->nextStep()) !== null) {
			$depth += Steps::NESTING[$step] ?? 0;
		}
	}

	private function overtake(Claim $claim): void
	{
		// Without the fence, a successor leaves no trace in the database.
		if ($this->isFenced) {
			$this->database->overtake($claim);
			$this->outcome->overtaken[$claim] ??= $this->committedRows();
		}
	}

	private function nextJob(string $name): void
	{
		$this->connection->cleanUp();
		$this->scope->close();
		$this->startJob($name);
	}

	private function startJob(string $name): void
	{
		// Use a recent time, as Redis does, and leave a number free for each job's successor.
		$fence = $_SERVER['REQUEST_TIME'] * 1_000_000 + 2 * ($this->firstRow + $this->position);
		$this->claim = new Claim($name, $fence);
		$this->innerClaim = new Claim('b', $fence);
		$this->scope = Scope::open([$this->claim], [Connection::NAME]);
	}

	/** @return list<int> */
	private function committedRows(): array
	{
		return $this->database->committedRows($this->firstRow);
	}
}
