<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Checkpoint;

use RedisLock\LostException;
use RedisLock\Symfony\Messenger\MessageLock;

/** Stops a message handler that has lost its lock. Call check() wherever your code can safely throw. */
final class Checkpoints
{
	/** @var array<int, MessageLock> several, because a handler can dispatch a message that is handled at once */
	private array $locks = [];

	/**
	 * Does nothing outside a handler, and while the handler cleans up in a catch or finally block.
	 *
	 * @throws LostException
	 */
	public function check(): void
	{
		foreach ($this->locks as $lock) {
			$lock->checkpoint();
		}
	}

	/** @internal */
	public function add(MessageLock $lock): void
	{
		$this->locks[spl_object_id($lock)] = $lock;
	}

	/** @internal */
	public function remove(MessageLock $lock): void
	{
		unset($this->locks[spl_object_id($lock)]);
	}
}
