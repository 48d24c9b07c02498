<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

use RedisLock\Pdo\Sql\Sql;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Tests\Support\Story;
use RedisLock\Pdo\Writes\Claimer;
use RedisLock\Pdo\Writes\FencedConnection;
use RedisLock\Pdo\Writes\TransactionClaims;
use RedisLock\Pdo\Writes\TransactionStatus;
use WeakMap;

/**
 * Reads the State after the last step. It leaves out counts and IDs, so that the number of states is finite. Two
 * states that behave differently can therefore look the same, and the search is no proof.
 */
final class StateReader
{
	/** The private properties of these classes are part of the state. */
	private const CLASSES = [
		FencedConnection::class, TransactionClaims::class, TransactionStatus::class, Claimer::class,
	];

	public function __construct(
		private readonly Database $database,
		private readonly Connection $connection,
		private readonly Outcome $outcome,
		private readonly Claim $claim,
		private readonly Claim $innerClaim,
	) {
	}

	/** This disturbs the session, so no step can follow. */
	public function read(int $firstRow, int $callbacks): State
	{
		$connection = $this->connection;
		$pdo = $connection->session->pdo;
		$state = new State();
		$state->client = [
			'rollback step' => $connection->rollbackStep,
			'level' => min(2, $connection->level),
			'callbacks' => $callbacks,
			'unread statement' => substr($connection->unread->queryString ?? '', 0, strlen('SELECT')),
			'is lost' => $connection->session->isLost,
			'PDO reports a transaction' => $pdo->inTransaction(),
			'depth' => $pdo instanceof CountingPdo ? min(2, $pdo->depth) : 0,
			'fence' => $this->summarize([$this->claim, $this->innerClaim, $connection->fenced]),
		];
		$connection->unread = null;
		if (!$connection->session->isLost) {
			$this->askServer($state, $firstRow);
		}
		return $state;
	}

	private function askServer(State $state, int $firstRow): void
	{
		$pdo = $this->connection->session->pdo;
		$dialect = $this->database->other->dialect;
		$fence = $dialect->select($this->claim->resource, lock: false);
		$orphans = $this->database->setUp->driver === 'mysql' ? '0' : 'EXISTS (SELECT 1 FROM extra)';
		// Keep an error as the result, because it shows that PostgreSQL has aborted the transaction.
		$state->uncommitted['orphans'] = Story::resultOf(function () use ($state, $pdo, $fence, $orphans): int {
			$row = Sql::rows($pdo, "SELECT ($fence), $orphans")[0];
			$state->lacksClaim = $row[0] < $this->claim->fence;
			return (int) $row[1];
		});
		$state->isOpen = $dialect->inTransaction($pdo);
		if (!$state->isOpen) {
			return;
		}
		$rows = fn (): string => $this->summarizeUncommittedRows($firstRow);
		$state->uncommitted['rows'] = Story::resultOf($rows);
		$mayHaveSavepoint = preg_grep('/SAVEPOINT a/', $this->outcome->steps) !== [];
		if ($mayHaveSavepoint && Story::resultOf(static fn () => $pdo->exec('ROLLBACK TO a') !== false) === null) {
			$state->uncommitted['rows at the savepoint'] = Story::resultOf($rows);
		}
	}

	private function summarizeUncommittedRows(int $firstRow): string
	{
		$visible = $this->database->visibleRows($this->connection->session->pdo, $firstRow);
		$rows = array_diff($visible, $this->outcome->committed);
		$claims = array_map(fn (int $row): int => count($this->outcome->claims[$row]), $rows);
		return $rows === [] ? 'none' : 'under up to ' . max($claims) . ' claims';
	}

	/** Reduces a value of the fence to its flags and its sets of claims. */
	private function summarize(mixed $value): mixed
	{
		return match (true) {
			$value instanceof WeakMap => [isset($value[$this->claim]), isset($value[$this->innerClaim])],
			$value instanceof Claim =>
				[preg_replace('/\d+/', ' new', $value->name), isset($this->outcome->overtaken[$value])],
			is_array($value) => array_map($this->summarize(...), array_values($value)),
			is_object($value) && in_array($value::class, self::CLASSES, true) =>
				$this->summarize($this->properties($value)),
			default => $value === true || is_object($value),
		};
	}

	/** @return array<string, mixed> */
	private function properties(object $object): array
	{
		$properties = (fn (): array => get_object_vars($this))->call($object);
		// Leave out the flags that have no effect in these set-ups, because they would multiply the states.
		unset($properties['isOutermost'], $properties['isOfOnce'], $properties['mayHaveTimedOut']);
		if ($this->database->setUp->driver !== 'mysql') {
			unset($properties['afterError']);
		}
		return $properties;
	}
}
