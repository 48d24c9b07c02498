<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Cache\Limiters\ConcurrencyLimiter;
use Illuminate\Cache\Limiters\LimiterTimeoutException;
use InvalidArgumentException;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Uninterrupted;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Config\Extension;
use RedisLock\Mutex;
use RedisLock\RedisLockException;
use RedisLock\Semaphore;
use ValueError;

/**
 * Admits callers to a funnel. Each takes two things:
 *
 * - a permit of a semaphore, which orders the waiters and is what Fenced::atMost() counts;
 * - one of Laravel's numbered slot locks, which is what workers on Laravel's own driver count.
 *
 * @internal
 */
final class FunnelLimiter extends ConcurrencyLimiter
{
	public function __construct(private readonly Store $locks, string $name, int $limit, int $lease)
	{
		parent::__construct($locks, $name, $limit, $lease);
	}

	/**
	 * @param int|float $timeout seconds
	 * @param callable|null $callback
	 * @param int $sleep milliseconds between two looks at the slots
	 * @throws LimiterTimeoutException
	 */
	public function block(mixed $timeout, mixed $callback = null, mixed $sleep = 250): mixed
	{
		$deadline = hrtime(true) / 1e9 + $timeout;
		$permit = $this->locks->funnelPermit($this);
		$slot = null;
		$enter = function () use ($permit, $deadline, &$slot): bool {
			return ($slot = $this->enter($permit, $deadline)) !== null;
		};
		try {
			Checkpoints::reach();
			while (!Uninterrupted::run($enter)) {
				Checkpoints::reach();
				$left = $deadline - hrtime(true) / 1e9;
				if ($left <= 0) {
					throw new LimiterTimeoutException(
						Printable::text("No slot in the funnel \"$this->name\" became free within $timeout seconds"),
					);
				}
				usleep((int) min(max($sleep, 0) * 1e3, $left * 1e6));
				$this->locks->retry()->call(static fn () => $permit?->renew());
			}
			Checkpoints::reach();
			return $callback === null ? true : $callback();
		} finally {
			// The slot goes first, so that the waiter who gets the permit finds it free.
			$this->leave($slot);
			$this->leave($permit);
		}
	}

	/** @return Mutex|null the slot; null if the funnel is full */
	private function enter(?Semaphore $permit, float $deadline): ?Mutex
	{
		$wait = min(max($deadline - hrtime(true) / 1e9, 0), Extension::MAX_WAIT);
		try {
			if ($permit !== null && !$permit->isHeld() && !$this->take($permit, $wait)) {
				return null;
			}
			for ($number = 1; $number <= $this->maxLocks; $number++) {
				$slot = $this->locks->funnelSlot($this->name . $number, min($this->releaseAfter, Extension::MAX_TTL));
				if ($this->take($slot, 0.0)) {
					return $slot;
				}
			}
			return null;
		} catch (ValueError $problem) {
			throw new InvalidArgumentException($problem->getMessage(), 0, $problem);
		}
	}

	private function take(Mutex $mutex, float $wait): bool
	{
		app(LiveLocks::class)->addFunnel($mutex);
		return $this->locks->retry()->acquire(static fn (float $wait) => $mutex->acquire($wait), $wait) !== null;
	}

	private function leave(?Mutex $mutex): void
	{
		try {
			$release = fn () => $mutex?->release(confirm: $this->locks->confirmRelease);
			$this->locks->retry(afterWork: true)->call($release);
		} catch (RedisLockException $problem) {
			// The callback's result matters more, and the lease will expire.
			report($problem);
		}
	}
}
