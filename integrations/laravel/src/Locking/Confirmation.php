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
	/** In seconds. It is short, because a job that hangs in a loop of writes must not keep its lock for long. */
	private const TTL = 1.0;

	/** After a failure, so that a stalled Redis does not delay each write by a timeout. */
	private const PAUSE_SECONDS = 5;

	private float $pausedUntil = 0.0;

	/** @param list<RunningLock> $locks all those of the work, which share the pause */
	public static function begin(array $locks): void
	{
		$confirmation = new self();
		foreach ($locks as $running) {
			$running->confirm = static fn (): bool => $confirmation->mayGoOn($running);
		}
	}

	/**
	 * After a loss, it is a checkpoint. That spares catch blocks, which may still add a line to their own log.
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
