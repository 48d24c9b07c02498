<?php
declare(strict_types=1);

namespace RedisLock\Symfony;

use Closure;
use RedisLock\Worker\Uninterrupted;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\Lock;
use Symfony\Component\Semaphore\Key as SemaphoreKey;
use Symfony\Component\Semaphore\Semaphore;

/**
 * For a store. Symfony's Lock and Semaphore note an acquisition only after the store has returned, and their
 * destructors release nothing without that note. isAcquired() makes the same note, so it is part of the step.
 *
 * @internal
 */
trait TakesInOneStep
{
	/** exists() must return true for this Key without a round trip. */
	private ?object $justTaken = null;

	/** @param Closure(): void $take throws if it does not get the lock */
	private function takeInOneStep(Key|SemaphoreKey $key, Closure $take): void
	{
		// Frame 1 is the store's public method.
		$caller = debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS, 3)[2]['object'] ?? null;
		Uninterrupted::run(function () use ($key, $take, $caller): void {
			$isHandedOver = $key->hasState(LockStore::class) || $key->hasState(SemaphoreStore::class);
			$take();
			if ($caller instanceof Lock || $caller instanceof Semaphore) {
				$this->justTaken = $key;
				$caller->isAcquired();
				$this->justTaken = null;
				if (!$isHandedOver) {
					FatalError::watch($caller);
				}
			}
		});
	}
}
