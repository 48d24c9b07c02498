<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Closure;
use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\LockFactory;

/**
 * A message of a once() callback that has passed the deduplication, until it is clear whether it stays queued.
 *
 * @internal
 */
final class DeduplicatedMessage
{
	/** @var (Closure(): bool)|null whether a rollback could undo the sending. null: none is under way */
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
		// A callback may send thousands of messages, and each of these objects stays until the commit.
		$this->mayBeUndone = null;
	}

	public function afterTransaction(bool $isCommitted): void
	{
		if ($this->isElsewhere) {
			return;
		}
		if (!$isCommitted) {
			// If this throws, the mark stays, and the retry sends its message as it does after a kill.
			$this->locks->createLockFromKey($this->key, autoRelease: false)->release();
		}
		$this->mark->remove();
	}
}
