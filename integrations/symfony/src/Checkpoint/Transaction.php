<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

use RedisLock\Symfony\Messenger\MessageLock;

/**
 * An open transaction or savepoint. It is rollback-only once a LostException was thrown in it.
 *
 * @internal
 */
final class Transaction
{
	/** The name of the lock whose loss made it rollback-only. */
	public ?string $lostLock = null;

	/** @param array<MessageLock> $locks of the handlers that were running when it began */
	public function __construct(private readonly array $locks, public readonly ?self $parent = null)
	{
	}

	/** Marks the handler's outermost transaction, or the caller's if the handler has none. */
	public function markRollbackOnly(MessageLock $lock): void
	{
		if ($this->parent !== null && in_array($lock, $this->parent->locks, true)) {
			$this->parent->markRollbackOnly($lock);
		} else {
			$this->lostLock = $lock->name;
		}
	}

	/** Passes a savepoint's work, and so its mark, to the enclosing transaction, and returns that. */
	public function release(): self
	{
		$target = $this->parent ?? $this;
		$target->lostLock ??= $this->lostLock;
		return $target;
	}
}
