<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Plain;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Pdo\CannotFenceException;
use RedisLock\Pdo\NotInTransactionException;
use RedisLock\Pdo\Table\IdRow;
use RedisLock\Pdo\Table\OnExit;
use Throwable;

/**
 * Ties the changes that Doctrine's ORM keeps in memory to a transaction or savepoint, as wrapInTransaction() does.
 *
 * @internal
 */
final class UnitOfWork
{
	private const CLOSED = 'The entity manager of this Fenced is closed, as it is after each rollback. Create or reset '
		. 'the manager, and call Fenced::on() with the current one';

	private const CLOSED_INSIDE = 'The entity manager was closed or reset inside the callback, so the transaction was '
		. 'rolled back. Do not catch the exceptions of flush() or once() there, and use clear() instead of a reset';

	public function __construct(
		private readonly EntityManagerInterface $manager,
		private readonly Transactions $transactions,
	) {
	}

	/** @throws CannotFenceException */
	public function refuseClosed(): void
	{
		if (!$this->manager->isOpen()) {
			throw new CannotFenceException(self::CLOSED);
		}
	}

	/**
	 * Flushes after the work. If the work has begun and is then undone, the entities no longer match their rows, so
	 * this closes the manager. A later flush would otherwise store the work without a lock, and without its ID.
	 *
	 * @template T
	 * @param Closure(Closure): T $atomically calls its argument at most once, in a transaction or savepoint
	 * @param IdRow|null $id if the work is that of once()
	 * @return T
	 */
	public function flushing(Closure $atomically, callable $work, ?IdRow $id = null): mixed
	{
		$this->refuseClosed();
		$hasBegun = false;
		$flushed = function (mixed ...$arguments) use ($work, $id, &$hasBegun): mixed {
			$hasBegun = true;
			return $this->flushAfter(static fn (): mixed => $work(...$arguments), $id);
		};
		$close = function () use (&$hasBegun): void {
			if ($hasBegun) {
				$this->manager->close();
			}
		};
		try {
			return OnExit::guard(static fn (): mixed => $atomically($flushed), $close);
		} catch (Throwable $problem) {
			$close();
			throw $problem;
		}
	}

	/** Flushes after one step of the work of flushing(). */
	public function flushAfter(Closure $step, ?IdRow $id = null): mixed
	{
		$changes = $this->manager->getUnitOfWork();
		$result = $step();
		// A manager that was reset is open again, but has lost its changes.
		if (!$this->manager->isOpen() || $this->manager->getUnitOfWork() !== $changes) {
			// Unlike Doctrine's exception, this one gives way to that of a generator whose own flush has failed.
			throw new NotInTransactionException(self::CLOSED_INSIDE);
		}
		$this->transactions->refuseEnded($id);
		$this->manager->flush();
		return $result;
	}
}
