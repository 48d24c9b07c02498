<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use RedisLock\FailureException;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Running\LocalLock;
use RedisLock\Laravel\Running\RunningLock;

/**
 * Asks Redis whether a lock is still ours. The lock object alone only learns of a takeover at its next renewal.
 *
 * @internal
 */
final class Confirmation
{
	/**
	 * The TTL, in seconds, of the renewal that confirms the lock. It is short, because a job that hangs in a loop of
	 * writes must not keep its lock for long.
	 */
	private const TTL = 1.0;

	/**
	 * For how long Redis is not asked again after a failure, so that a stalled Redis does not delay each write by a
	 * timeout.
	 */
	private const PAUSE_SECONDS = 5;

	private float $pausedUntil = 0.0;

	/** @param list<RunningLock> $locks all locks of the work. They share one pause after a failure of Redis */
	public static function begin(array $locks): void
	{
		$confirmation = new self();
		foreach ($locks as $running) {
			$running->confirm = static fn (): bool => $confirmation->mayGoOn($running);
		}
	}

	/**
	 * Confirms the lock in Redis. If the lock is lost, this acts as a checkpoint. A checkpoint does not throw inside a
	 * catch block, so such a block can still add a line to the application's own log.
	 *
	 * @return bool whether the work may go on
	 */
	private function mayGoOn(RunningLock $running): bool
	{
		if ($this->isHeld($running->lock) || $running->reacquisition?->mayGoOn()) {
			return true;
		}
		Checkpoints::reach();
		return false;
	}

	private function isHeld(GuardedMutex|LocalLock $lock): bool
	{
		if ($lock instanceof LocalLock || hrtime(true) / 1e9 < $this->pausedUntil) {
			return $lock->isHeld();
		}
		try {
			return $lock->renew(self::TTL);
		} catch (FailureException) {
			$this->pausedUntil = hrtime(true) / 1e9 + self::PAUSE_SECONDS;
			return $lock->isHeld();
		}
	}
}
