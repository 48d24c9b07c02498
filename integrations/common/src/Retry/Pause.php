<?php

declare(strict_types=1);

namespace RedisLock\Common\Retry;

use RedisLock\LockProvider;
use WeakMap;
use WeakReference;

/**
 * Decides for how long the checkpoints of a lost lock stop asking Redis after a failure. Asking a stalled Redis at each
 * checkpoint would cost each query a timeout. The pause must end, though, because a Redis that has recovered may know
 * of a rival.
 *
 * All lost locks of a client share one pause, so that a list waits no longer for Redis than one lock does.
 *
 * @internal
 */
final class Pause
{
	/** The pause lasts this many times as long as the failed call took, up to LONGEST_SECONDS. */
	private const FACTOR = 10;

	private const LONGEST_SECONDS = 5.0;

	/**
	 * Checkpoints that are at most this many seconds apart count as a burst. A rival has hardly any time between them.
	 */
	private const BURST_SECONDS = 0.02;

	/**
	 * Until the failures have taken this many seconds in total, the pause only applies to the checkpoints of a burst.
	 */
	private const PATIENCE_SECONDS = 10.0;

	/**
	 * @var WeakMap<LockProvider, WeakReference<self>>|null each client's pause. The reference is weak, so that the next
	 *        job begins without a pause
	 */
	private static ?WeakMap $all = null;

	/** In seconds of the monotonic clock, like all times in this class. */
	public float $lastCheckpointAt = 0.0;

	private float $until = 0.0;

	private float $secondsInFailures = 0.0;

	public static function of(LockProvider $client): self
	{
		self::$all ??= new WeakMap();
		$pause = (self::$all[$client] ?? null)?->get() ?? new self();
		self::$all[$client] = WeakReference::create($pause);
		return $pause;
	}

	public function isOn(float $now): bool
	{
		$isBurst = $now - $this->lastCheckpointAt < self::BURST_SECONDS;
		return $now < $this->until && ($isBurst || $this->secondsInFailures > self::PATIENCE_SECONDS);
	}

	public function afterFailure(float $start, float $now): void
	{
		$this->secondsInFailures += $now - $start;
		$this->until = $now + min(self::FACTOR * ($now - $start), self::LONGEST_SECONDS);
		$this->lastCheckpointAt = $now;
	}

	/** Ends the pause, because Redis has answered. The checkpoint can then ask Redis about the other locks too. */
	public function afterReply(): void
	{
		$this->until = 0.0;
	}
}
