<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use Illuminate\Database\Connection;
use Illuminate\Database\DatabaseTransactionRecord;
use Illuminate\Database\DatabaseTransactionsManager;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Pdo\Writes\Scope;
use ReflectionProperty;
use Throwable;

/**
 * Wraps an afterRollBack() callback of the application. Once the fence has rejected the job, the callback runs at most
 * once, and its exception is only reported, because the job fails for the rejection anyway. Without a rejection, the
 * callback behaves as usual, except that a failing once() catches its exception through catchAbove().
 *
 * Laravel only forgets a transaction after all its rollback callbacks have returned. After an exception, it would run
 * them again at the next rollback, outside the fence, and the afterCommit() callbacks at the next commit.
 *
 * A rollback callback must therefore neither throw nor begin a transaction on the same connection. The repeated
 * callbacks can run after the job, where they can end the worker. We cannot prevent a second run after a deadlock or on
 * an unfenced connection. Inside a caller's transaction, a callback can also run after the job, or not at all.
 *
 * A failing once() runs each of its own rollback callbacks once. If any of them throw, once() throws the first of those
 * exceptions, unless its commit has failed or the caller's transaction has ended.
 *
 * @internal
 */
final class RollbackCallback
{
	private bool $hasBegun = false;

	/**
	 * @var (Closure(Throwable): void)|null if set, the callback's exception is passed to this closure instead of being
	 *        thrown to Laravel
	 */
	private ?Closure $onFailure = null;

	private function __construct(private readonly Closure $callback)
	{
	}

	/**
	 * Wraps all pending rollback callbacks. Call this before Laravel learns of a rollback, because Laravel has no event
	 * for that moment, and no way to replace a callback.
	 */
	public static function wrapAll(): void
	{
		foreach (self::transactions() as $transaction) {
			self::wrap($transaction);
		}
	}

	/**
	 * Passes the exceptions of the rollback callbacks above this transaction level to $onFailure. Call this before
	 * those transactions may be rolled back. Laravel can then finish the rollback, and repeats none of the callbacks.
	 *
	 * @param Closure(Throwable): void $onFailure
	 */
	public static function catchAbove(Connection $db, int $level, Closure $onFailure): void
	{
		$hasCallbacks = static fn (DatabaseTransactionRecord $one): bool => $one->getCallbacksForRollback() !== [];
		$transactions = array_filter(self::transactions(), $hasCallbacks);
		if ($transactions === []) {
			return;
		}
		$isAbove = static fn (DatabaseTransactionRecord $one): bool =>
			$one->connection === $db->getName() && $one->level > $level;
		$open = array_filter(self::openTransactions(), $isAbove);
		foreach ($transactions as $transaction) {
			// Include a committed savepoint only if it lies inside one of these transactions, because an earlier
			// savepoint is the caller's.
			foreach (self::isWithin($transaction, $open) ? self::wrap($transaction) : [] as $callback) {
				$callback->onFailure = $onFailure;
			}
		}
	}

	/** Whether Laravel knows of a transaction, which includes one whose rollback callbacks are running. */
	public static function isAnyPending(): bool
	{
		return (bool) self::manager()?->getPendingTransactions()->isNotEmpty();
	}

	/**
	 * Ends the transactions of a rejected job. Call this while the fence still applies to their callbacks.
	 *
	 * @param array<string, int> $levels each connection's transaction level before the job
	 * @param bool $wasAnyPending whether a transaction was pending before the job. If not, any transaction that Laravel
	 *        has failed to forget is the job's too
	 */
	public static function finishAll(array $levels, bool $wasAnyPending): void
	{
		self::wrapAll();
		DatabaseConnections::rollBackTo($levels);
		if ($wasAnyPending) {
			return;
		}
		foreach (DatabaseConnections::open() as $db) {
			if ($db->transactionLevel() === 0) {
				rescue(static fn () => self::manager()?->rollback((string) $db->getName(), 0), report: false);
			}
		}
	}

	public function __invoke(): void
	{
		// Do not run a second time after a rejection. Laravel runs the callbacks again if one of them begins a
		// transaction that the fence rejects.
		if ($this->hasBegun && self::isRejected()) {
			return;
		}
		$this->hasBegun = true;
		try {
			($this->callback)();
		} catch (Throwable $problem) {
			if (self::isRejected()) {
				rescue(static fn () => report($problem), report: false);
			} elseif ($this->onFailure !== null) {
				($this->onFailure)($problem);
			} else {
				throw $problem;
			}
		}
	}

	/** @return array<self> */
	private static function wrap(DatabaseTransactionRecord $transaction): array
	{
		$callbacks = $transaction->getCallbacksForRollback();
		// Check only the last callback, because Laravel adds new callbacks at the end.
		if ($callbacks !== [] && !$callbacks[array_key_last($callbacks)] instanceof self) {
			$wrap = static fn (callable $one): self => $one instanceof self ? $one : new self($one(...));
			$callbacks = array_map($wrap, $callbacks);
			$property = new ReflectionProperty(DatabaseTransactionRecord::class, 'callbacksForRollback');
			$property->setValue($transaction, $callbacks);
		}
		return $callbacks;
	}

	/** @param array<DatabaseTransactionRecord> $outer */
	private static function isWithin(?DatabaseTransactionRecord $transaction, array $outer): bool
	{
		return $transaction !== null
			&& (in_array($transaction, $outer, true) || self::isWithin($transaction->parent, $outer));
	}

	/** @return array<DatabaseTransactionRecord> */
	private static function transactions(): array
	{
		return [...self::manager()?->getCommittedTransactions()->all() ?? [], ...self::openTransactions()];
	}

	/**
	 * Returns the open transactions. Laravel's list of pending transactions is not enough: it lacks a savepoint whose
	 * callback has thrown, although Laravel runs that callback again.
	 *
	 * @return list<DatabaseTransactionRecord>
	 */
	private static function openTransactions(): array
	{
		$manager = self::manager();
		if ($manager === null) {
			return [];
		}
		$open = [];
		$current = new ReflectionProperty(DatabaseTransactionsManager::class, 'currentTransaction');
		foreach ($current->getValue($manager) as $transaction) {
			for (; $transaction !== null; $transaction = $transaction->parent) {
				$open[] = $transaction;
			}
		}
		return $open;
	}

	private static function isRejected(): bool
	{
		return array_filter(Scope::on(null), static fn (Scope $scope): bool => $scope->refusal() !== null) !== [];
	}

	/** Returns the transactions manager, or null on Laravel 11, which has no rollback callbacks. */
	private static function manager(): ?DatabaseTransactionsManager
	{
		return property_exists(DatabaseTransactionRecord::class, 'callbacksForRollback')
			? DatabaseConnections::transactionsManager()
			: null;
	}
}
