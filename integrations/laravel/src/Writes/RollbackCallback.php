<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Writes;

use Closure;
use Illuminate\Database\DatabaseTransactionRecord;
use Illuminate\Database\QueryException;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Pdo\StaleFenceException;
use ReflectionProperty;

/**
 * An afterRollBack() callback whose rejected write ends only that callback. The job fails for the rejection anyway.
 *
 * Laravel only forgets a transaction after all its rollback callbacks have returned. After an exception, it would run
 * them again at the next rollback, outside the fence, and the afterCommit() callbacks at the next commit.
 *
 * @internal
 */
final class RollbackCallback
{
	private bool $hasBegun = false;

	private function __construct(private readonly Closure $callback)
	{
	}

	/** Call this before Laravel learns of a rollback. It has no event for that, and no way to replace a callback. */
	public static function wrapAll(): void
	{
		// Laravel 11 has no such callbacks.
		if (!property_exists(DatabaseTransactionRecord::class, 'callbacksForRollback')) {
			return;
		}
		$property = new ReflectionProperty(DatabaseTransactionRecord::class, 'callbacksForRollback');
		$wrap = static fn (callable $one): self => $one instanceof self ? $one : new self($one(...));
		foreach (DatabaseConnections::transactions() as $transaction) {
			$property->setValue($transaction, array_map($wrap, $transaction->getCallbacksForRollback()));
		}
	}

	public function __invoke(): void
	{
		// If the callback's own transaction is rejected, Laravel starts on the outer one's callbacks again.
		if ($this->hasBegun) {
			return;
		}
		$this->hasBegun = true;
		try {
			($this->callback)();
		} catch (StaleFenceException | QueryException $problem) {
			if ($problem instanceof QueryException && !$problem->getPrevious() instanceof StaleFenceException) {
				throw $problem;
			}
			rescue(static fn () => report($problem), report: false);
		}
	}
}
