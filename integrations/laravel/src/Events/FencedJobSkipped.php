<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Events;

/**
 * Dispatched each time that a job does not run, because the lock of its Fenced middleware is held. An exception from a
 * listener is reported, and does not change the outcome.
 */
final class FencedJobSkipped
{
	/**
	 * @param object $job as the middleware received it
	 * @param string $lock the lock's name
	 * @param 'requeued'|'deleted'|'failed' $outcome "deleted" needs dontRelease(). "failed" means that the middleware
	 *        throws, as it does for a synchronous job
	 */
	public function __construct(
		public readonly object $job,
		public readonly string $lock,
		public readonly string $outcome,
	) {
	}
}
