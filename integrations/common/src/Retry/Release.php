<?php

declare(strict_types=1);

namespace RedisLock\Common\Retry;

use RedisLock\FailureException;
use RedisLock\GuardedMutex;
use RedisLock\Internal;

/**
 * Releases a lock after its work. While Redis fails, only the first of the work's locks waits for it. Otherwise, each
 * lock would add its own wait, and the finished job could be killed or delivered again.
 *
 * @internal
 */
final class Release
{
	/** The longest pause, in seconds, between two releases of the same work. */
	private const SERIES = 1.0;

	/** When a release last gave up, or last skipped its wait. The record counts for nothing once SERIES has passed. */
	private static float $failedAt = -INF;

	/** Whether Redis was silent then. */
	private static bool $hangs = false;

	/**
	 * @param Retry|null $retry null: try only once
	 * @param float $heldFor seconds since the lock was acquired
	 * @return bool false if the lock was lost. True also if the release was sent to a Redis that hangs
	 * @throws FailureException if Redis keeps failing
	 */
	public static function run(
		GuardedMutex $lock,
		?Retry $retry,
		float $heldFor,
		float $minHold = 0.0,
		bool $confirm = true,
	): bool {
		$release = static fn (): bool => $minHold > 0.0 ? $lock->release(minHold: $minHold) : $lock->release($confirm);
		// A lock that was acquired after the failure belongs to other work, and shows that Redis has recovered.
		$followsFailure = self::now() - self::$failedAt < min(self::SERIES, $heldFor);
		try {
			if (!$followsFailure && $retry !== null) {
				return $retry->release($release, $lock->isHeld(), $lock->isHeld(...));
			}
			if ($followsFailure && self::$hangs && Internal::abandon($lock, $minHold)) {
				self::$failedAt = self::now();
				return true;
			}
			return $release();
		} catch (FailureException $failure) {
			self::noteFailure($failure);
			throw $failure;
		}
	}

	/** Call it if another call has waited for Redis in vain, and the work's locks are about to be released. */
	public static function noteFailure(FailureException $failure): void
	{
		self::$failedAt = self::now();
		self::$hangs = $failure->timedOut;
	}

	/** Whether a release has just found Redis silent. An optional call after the work should then be left out. */
	public static function findsRedisSilent(): bool
	{
		return self::$hangs && self::now() - self::$failedAt < self::SERIES;
	}

	private static function now(): float
	{
		return hrtime(true) / 1e9;
	}
}
