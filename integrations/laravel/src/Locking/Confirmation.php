<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use RedisLock\FailureException;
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

	public function __construct(private readonly RunningLock $running)
	{
	}

	/**
	 * After a loss, it is a checkpoint. That spares catch blocks, which may still add a line to their own log.
	 *
	 * @return bool whether the work may go on
	 */
	public function mayGoOn(): bool
	{
		if ($this->isHeld() || $this->running->reacquisition?->mayGoOn()) {
			return true;
		}
		Checkpoints::reach();
		return false;
	}

	private function isHeld(): bool
	{
		$lock = $this->running->lock;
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
