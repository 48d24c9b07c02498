<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use RedisLock\FailureException;
use RedisLock\Mutex;
use RedisLock\Symfony\Holding;

/**
 * Renews a lease at the handler's checkpoints, because redislock/polyfill cannot do it in the background.
 *
 * @internal
 */
final class CheckpointRenewal
{
	private float $last;
	private readonly float $end;

	public function __construct(private readonly Mutex $mutex, private readonly Requirement $required)
	{
		$this->last = Holding::now();
		$this->end = $this->last + $required->renewFor;
	}

	public function renewIfDue(): void
	{
		$now = Holding::now();
		if ($now - $this->last < $this->required->ttl / 3 || $now >= $this->end || !$this->mutex->isHeld()) {
			return;
		}
		$this->last = $now;
		try {
			$this->mutex->renew();
		} catch (FailureException) {
			// The current lease still counts, and a checkpoint stops the handler when it ends.
		}
	}
}
