<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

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

	/** @param bool $isFenced then FencedWrites reloads all entities */
	public function refresh(bool $isFenced): void
	{
		DbalFence::restartTransactionsAfter($this->transactions);
		if (!$isFenced && $this->entities !== null) {
			$this->databases->reloadEntitiesExcept($this->entities);
		}
	}
}
