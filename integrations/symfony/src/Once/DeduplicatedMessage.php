<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Closure;
use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\LockFactory;

/**
 * Tracks a message that a once() callback has dispatched and that has got its deduplication lock, until we know whether
 * the message stays in its queue.
 *
 * @internal
 */
final class DeduplicatedMessage
{
	/** @var (Closure(): bool)|null tells whether a rollback could undo the send; null if no send is under way */
	private ?Closure $mayBeUndone = null;

	private bool $isElsewhere = false;

	public function __construct(
		private readonly OnceCall $call,
		public readonly Key $key,
		private readonly LockFactory $locks,
		private readonly Mark $mark,
	) {
	}

	public function beforeSend(): void
	{
		$this->mayBeUndone ??= $this->call->watchWrites();
	}

	public function afterSend(): void
	{
		if ($this->mayBeUndone !== null && !($this->mayBeUndone)()) {
			$this->isElsewhere = true;
			$this->mark->remove();
		}
		// Free the closure to save memory, because a callback may send thousands of messages, and each of these objects
		// lives until the commit.
		$this->mayBeUndone = null;
	}

	public function afterTransaction(bool $isCommitted): void
	{
		if ($this->isElsewhere) {
			return;
		}
		if (!$isCommitted) {
			// Release the deduplication lock before the mark. If the release throws, the mark stays, and the retry
			// sends its message anyway, as it does after a killed process.
			$this->locks->createLockFromKey($this->key, autoRelease: false)->release();
		}
		$this->mark->remove();
	}
}
