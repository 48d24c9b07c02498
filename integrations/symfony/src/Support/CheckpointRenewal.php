<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Support;

use RedisLock\FailureException;
use RedisLock\Mutex;

/**
 * Renews a lease at the handler's checkpoints, because redislock/polyfill cannot do it in the background.
 *
 * @internal
 */
final class CheckpointRenewal
{
	private float $last;
	private readonly float $end;

	public function __construct(private readonly Mutex $mutex, private readonly float $ttl, float $renewFor)
	{
		$this->last = hrtime(true) / 1e9;
		$this->end = $this->last + $renewFor;
	}

	public function renewIfDue(): void
	{
		$now = hrtime(true) / 1e9;
		if ($now - $this->last < $this->ttl / 3 || $now >= $this->end || !$this->mutex->isHeld()) {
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
