<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Closure;
use RedisLock\Symfony\Writes\OnceCall;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;

/**
 * A rollback removes a message from doctrine://, but not the lock of its DeduplicateStamp, so Symfony would drop the
 * retry's message as a duplicate. This releases that lock with the rollback.
 *
 * A killed process releases nothing. A second lock, named after the ID, therefore marks the uncommitted message. If a
 * callback finds its own mark, the attempt that left it cannot have committed, or the callback would not run.
 *
 * @internal
 */
final class Deduplication
{
	/** @var array<string, true> the marks of the messages that this process has not committed yet */
	private array $uncommitted = [];

	/** @param LockFactory $locks the factory of Symfony's deduplicate_middleware */
	public function __construct(private readonly LockFactory $locks)
	{
	}

	/** @param Closure(Envelope): Envelope $dispatch */
	public function dispatch(OnceCall $call, DeduplicateStamp $stamp, Envelope $envelope, Closure $dispatch): Envelope
	{
		$name = 'redislock-once-' . hash('sha256', serialize([$call->connection, $call->id, "{$stamp->getKey()}"]));
		if (isset($this->uncommitted[$name])) {
			return $dispatch($envelope);
		}
		$mark = $this->locks->createLock($name, $stamp->getTtl(), autoRelease: false);
		$isFirst = $mark->acquire();
		// Messenger may have replaced the stamp. Only the key of the queued envelope has the lock's owner token.
		$afterInsert = function (Envelope $queued) use ($call, $name, $isFirst, $mark): void {
			$this->uncommitted[$name] = true;
			$key = $queued->last(DeduplicateStamp::class)?->getKey();
			$call->afterTransaction($name, function (bool $isCommitted) use ($name, $isFirst, $mark, $key): void {
				unset($this->uncommitted[$name]);
				if ($isFirst && !$isCommitted && $key !== null) {
					$this->locks->createLockFromKey($key, autoRelease: false)->release();
				}
				if ($isFirst) {
					$mark->release();
				}
			});
		};
		try {
			$sent = $isFirst ? $envelope : $envelope->withoutAll(DeduplicateStamp::class);
			return $call->watchInsert($envelope->getMessage(), $afterInsert, static fn () => $dispatch($sent));
		} finally {
			if ($isFirst && !isset($this->uncommitted[$name])) {
				$mark->release();
			}
		}
	}
}
