<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use RedisLock\Common\Retry\Reacquisition;
use RedisLock\FailureException;
use RedisLock\Laravel\Cache\LocalFence;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Mutex;
use WeakMap;

/**
 * Asks Redis whether a lock is still ours. The lock object alone only learns of a takeover at its next renewal.
 *
 * @internal
 */
final class Confirmation
{
	/** In seconds. It is short, because a job that hangs in a loop of writes must not keep its lock for long. */
	private const TTL = 1.0;

	/** After a failure, so that a stalled Redis does not delay each write by a timeout. */
	private const PAUSE_SECONDS = 5;

	/** @var WeakMap<Mutex, float>|null */
	private static ?WeakMap $pausedUntil = null;

	/**
	 * After a loss, it is a checkpoint. That spares catch blocks, which may still add a line to their own log.
	 *
	 * @return bool whether the work may go on
	 */
	public static function of(Mutex|LocalFence $lock, ?Reacquisition $reacquisition): bool
	{
		if (self::isHeld($lock) || $reacquisition?->mayGoOn()) {
			return true;
		}
		Checkpoints::reach();
		return false;
	}

	private static function isHeld(Mutex|LocalFence $lock): bool
	{
		if ($lock instanceof LocalFence || hrtime(true) / 1e9 < (self::$pausedUntil[$lock] ?? 0)) {
			return $lock->isHeld();
		}
		try {
			return $lock->renew(self::TTL);
		} catch (FailureException) {
			self::$pausedUntil ??= new WeakMap();
			self::$pausedUntil[$lock] = hrtime(true) / 1e9 + self::PAUSE_SECONDS;
			return $lock->isHeld();
		}
	}
}
