<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Closure;

/**
 * What the middleware of a synchronous message reads before the lock is acquired. The previous holder may change it.
 *
 * @internal
 */
final class EarlyReads
{
	private readonly int $transactions;

	/** @var array<int, array<class-string, array<string, object>>>|null */
	private readonly ?array $entities;

	/** @param bool $needsLock false spares a message without a lock the look at its entities */
	public function __construct(private readonly Databases $databases, bool $needsLock)
	{
		$this->transactions = DbalFence::transactionsBegun();
		$this->entities = $needsLock ? $databases->loadedEntities() : null;
	}

	/** @param Closure(): mixed $call runs before a transaction of the bus makes its snapshot, on MySQL */
	public function beforeSnapshot(Closure $call): void
	{
		DbalFence::$beforeSnapshot[spl_object_id($this)] =
			fn (int $transaction): mixed => $transaction > $this->transactions ? $call() : null;
	}

	public function stopWatching(): void
	{
		unset(DbalFence::$beforeSnapshot[spl_object_id($this)]);
	}

	/**
	 * @param bool $isFenced then FencedWrites reloads all entities
	 * @return bool false if a transaction keeps its snapshot
	 */
	public function refresh(bool $isFenced): bool
	{
		$isCurrent = DbalFence::restartTransactionsAfter($this->transactions);
		if (!$isFenced && $this->entities !== null) {
			$this->databases->reloadEntitiesExcept($this->entities);
		}
		return $isCurrent;
	}
}
