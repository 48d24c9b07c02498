<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

use Closure;
use PDOStatement;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Tests\Support\Story;
use RedisLock\Pdo\Writes\FencedConnection;

/** Stands in for a framework's connection. It sends the steps, and tracks what the application believes to be open. */
final class Connection
{
	public const NAME = 'main';

	private const METHODS = ['begin' => 'beginTransaction', 'commit' => 'commit', 'rollBack' => 'rollBack'];

	public Session $session;

	public ?FencedConnection $fenced = null;

	public ?PDOStatement $unread = null;

	/** The step with which the application would roll back, or null if it knows of no transaction. */
	public ?string $rollbackStep = null;

	/** The framework's count of open transactions. */
	public int $level = 0;

	private readonly SetUp $setUp;

	public function __construct(private readonly Database $database, private readonly bool $isFenced)
	{
		$this->setUp = $database->setUp;
		$this->connect();
	}

	/**
	 * @param int $row as for Steps::sql()
	 * @param Closure|null $before runs after the fence's own statements, and just before the step
	 */
	public function send(string $step, int $row = 0, ?Closure $before = null, bool $bypassesFence = false): bool
	{
		$sql = Steps::sql($step, $this->setUp->driver, $row);
		$run = function (?string $sqlWithCheck = null) use ($step, $sql, $before): bool {
			$before?->__invoke();
			return $this->callPdo($step, $sqlWithCheck ?? $sql);
		};
		$buffer = fn (bool $hasRun): bool => $hasRun && is_array($this->unread->fetchAll());
		if (str_starts_with($step, 'BEGIN;') || !$this->setUp->autocommits) {
			// Such a step can open a transaction even if it fails.
			$this->rollbackStep ??= 'ROLLBACK';
		}
		try {
			$hasSucceeded = match (true) {
				$this->fenced === null || $bypassesFence => $run(),
				isset(self::METHODS[$step]) => $this->fenced->$step($run),
				default => $this->fenced->statement($sql, $run, self::isQuery($step) ? $buffer : null),
			};
		} catch (StaleFenceException $stale) {
			// Without autocommit, the application still has to roll back: see Limit::RollbackAfterRejectedCommit.
			if (strtolower($step) === 'commit' && $this->setUp->autocommits) {
				$this->forgetTransaction();
			}
			throw $stale;
		}
		if ($hasSucceeded) {
			$this->trackTransaction($step);
		}
		return $hasSucceeded;
	}

	/** Runs the work in a transaction or a savepoint, as the framework packages do for once(). */
	public function transaction(Closure $work): bool
	{
		$level = $this->level;
		if (!$this->send($level === 0 ? 'begin' : "SAVEPOINT s$level")) {
			return false;
		}
		$this->level = $level + 1;
		$hasCommitted = false;
		try {
			$work();
			$hasCommitted = $this->send($level === 0 ? 'commit' : "RELEASE SAVEPOINT s$level");
			return $hasCommitted;
		} finally {
			$hasEnded = $hasCommitted || $this->succeeds($level === 0 ? 'rollBack' : "ROLLBACK TO s$level");
			if (!$hasEnded && $this->unread !== null && $this->setUp->driver === 'mysql') {
				// Close the connection, as the packages do if they cannot roll back. After a failed commit in Symfony,
				// the application has to do that: see Limit::UnreadResultInSymfonyOnce.
				$this->reconnect();
			}
			$this->level = min($level, $this->level);
		}
	}

	/** Does what a correct job does at its end. It only rolls back a transaction that it knows of. */
	public function cleanUp(): void
	{
		$this->unread = null;
		if ($this->rollbackStep !== null && !$this->succeeds($this->rollbackStep)) {
			$this->succeeds('ROLLBACK');
		}
		$this->forgetTransaction();
		if ($this->session->isLost) {
			$this->reconnect();
		}
	}

	public function reconnect(): void
	{
		$this->unread = null;
		$this->database->sessions->kill($this->session);
		$this->forgetTransaction();
		$this->connect();
	}

	public function close(): void
	{
		$this->unread = null;
		$this->fenced = null;
		$this->database->sessions->giveBack($this->session);
	}

	private function connect(): void
	{
		$this->session = $this->database->sessions->take();
		if ($this->isFenced && !$this->setUp->isPlainPhp) {
			$isExempt = static fn (string $table): bool => str_contains($table, '.');
			$this->fenced = new FencedConnection($this->session->table, self::NAME, $isExempt);
		}
	}

	private function succeeds(string $step): bool
	{
		return Story::resultOf(fn () => $this->send($step)) === null;
	}

	private function callPdo(string $step, string $sql): bool
	{
		$pdo = $this->session->pdo;
		$result = match (true) {
			isset(self::METHODS[$step]) => $pdo->{self::METHODS[$step]}(),
			self::isQuery($step) => $pdo->query($sql),
			$step === 'DEADLOCK' && $this->setUp->driver === 'mysql' => $pdo->exec(Database::SIMULATE_DEADLOCK),
			default => $pdo->exec($sql),
		};
		if ($result !== false && str_starts_with($step, 'unread')) {
			$this->unread = $result;
		}
		return $result !== false;
	}

	private static function isQuery(string $step): bool
	{
		return $step === 'read' || str_starts_with($step, 'unread');
	}

	private function trackTransaction(string $step): void
	{
		$pdo = $this->session->pdo;
		$depth = $pdo instanceof CountingPdo ? $pdo->depth : (int) ($step === 'begin');
		if (isset(self::METHODS[$step])) {
			$this->level = $depth;
		}
		if ($step === 'begin' || $depth > 0) {
			$this->rollbackStep = 'rollBack';
		} elseif (preg_match('/(commit|rollback)$/i', $step) === 1) {
			$this->rollbackStep = $this->level > 0 ? 'rollBack' : null;
		} elseif (preg_match('/BEGIN|^SAVEPOINT|CHAIN/', $step) === 1) {
			$this->rollbackStep ??= 'ROLLBACK';
		}
	}

	private function forgetTransaction(): void
	{
		$this->rollbackStep = null;
		$this->level = 0;
	}
}
