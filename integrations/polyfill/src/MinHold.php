<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * The minimum hold time of a lock of the polyfill or of FakeClient. Times are those of now().
 *
 * @internal
 */
trait MinHold
{
	private float $acquiredAt = 0.0;
	/** Stays set after a failed release, so that the destructor's retry keeps the hold. */
	private float $holdUntil = -INF;

	private function restartMinHold(): void
	{
		$this->acquiredAt = $this->now();
		$this->holdUntil = -INF;
	}

	private function setMinHold(float $seconds): void
	{
		if ($seconds > 0.0) {
			$this->holdUntil = $this->acquiredAt + $seconds;
		}
	}

	/** In milliseconds. */
	private function minHoldLeft(): int
	{
		return (int) ceil(round(max(0.0, $this->holdUntil - $this->now()) * 1000, 2));
	}
}
