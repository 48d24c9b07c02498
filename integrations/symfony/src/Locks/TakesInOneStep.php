<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Locks;

use Closure;
use RedisLock\Common\Support\Uninterrupted;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\Lock;
use Symfony\Component\Semaphore\Key as SemaphoreKey;
use Symfony\Component\Semaphore\Semaphore;

/**
 * Lets a store acquire a lock, and have Symfony record that, without an interruption in between. Symfony's Lock and
 * Semaphore only record an acquisition after the store has returned, and without that record their destructors release
 * nothing. isAcquired() makes the same record, so it is called within the step.
 *
 * @internal
 */
trait TakesInOneStep
{
	/** The Key that was just acquired. exists() must return true for it without a round trip. */
	private ?object $justTaken = null;

	/** @param Closure(): void $take throws if it does not get the lock */
	private function takeInOneStep(Key|SemaphoreKey $key, Closure $take): void
	{
		// Frame 1 is the store's public method.
		$caller = debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS, 3)[2]['object'] ?? null;
		Uninterrupted::run(function () use ($key, $take, $caller): void {
			$isHandedOver = $key->hasState(KeyState::LOCK) || $key->hasState(KeyState::SEMAPHORE);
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
