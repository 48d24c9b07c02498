<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Cache\ArrayLock as BaseLock;
use Illuminate\Support\Carbon;
use RedisLock\Laravel\Config\Settings;

/**
 * Laravel's own lock of this process, with a fence. Its lease ends by the clock that travel() moves.
 *
 * @internal
 */
final class ArrayLock extends BaseLock
{
	/** Of all locks, so that fences also grow in a database that several tests share. */
	private static int $lastFence = 0;

	private ?int $fence = null;

	private Carbon $acquiredAt;

	public function acquire(): bool
	{
		if (!parent::acquire()) {
			return false;
		}
		$this->acquiredAt = Carbon::now();
		$this->fence = self::$lastFence = max(self::$lastFence + 1, (int) (microtime(true) * 1e6));
		return true;
	}

	/** Gives up the lock, but keeps others out until $minHold seconds after its acquisition. */
	public function releaseAfter(float $minHold): bool
	{
		$end = $this->acquiredAt->copy()->addMilliseconds((int) ceil($minHold * 1000));
		$released = $this->release();
		if ($released && $minHold > 0 && $end->isFuture()) {
			$this->store->locks[$this->name] = ['owner' => "minhold:$this->owner", 'expiresAt' => $end];
		}
		return $released;
	}

	/** As Lock::refresh(). That of Laravel came with a version of Laravel 12. */
	public function refresh($seconds = null): bool
	{
		$left = $this->remaining();
		if ($left > 0) {
			$this->store->locks[$this->name]['expiresAt'] = Carbon::now()->addSeconds((int) ceil(max($left, self::lease($seconds ?? $this->seconds))));
		}
		return $left > 0;
	}

	/** As Lock::fence(). */
	public function fence(): ?int
	{
		return $this->fence;
	}

	/** As Lock::remaining(). */
	public function remaining(): float
	{
		if (!$this->isOwnedByCurrentProcess()) {
			return 0.0;
		}
		$end = $this->store->locks[$this->name]['expiresAt'];
		return $end === null ? self::lease(0) : max(0.0, ((int) $end->format('Uu') - (int) Carbon::now()->format('Uu')) / 1e6);
	}

	private static function lease(mixed $seconds): float
	{
		return (float) ($seconds > 0 ? $seconds : Settings::forever());
	}
}
