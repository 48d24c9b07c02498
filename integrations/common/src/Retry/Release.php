<?php

declare(strict_types=1);

namespace RedisLock\Common\Retry;

use RedisLock\FailureException;
use RedisLock\GuardedMutex;
use RedisLock\Internal;

/**
 * Releases a lock after its work. While Redis fails, only the first of the work's releases waits for Redis. Otherwise,
 * each release would add its own wait, and the finished job could be killed or delivered again.
 *
 * @internal
 */
final class Release
{
	/** The longest pause, in seconds, between two releases of the same work. */
	private const SERIES = 1.0;

	/**
	 * When noteFailure() last recorded a failure, or a release was last sent without waiting for its reply. This time
	 * is ignored once SERIES seconds have passed.
	 */
	private static float $failedAt = -INF;

	/** Whether the last recorded failure was a timeout. */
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
		// Ignore a failure from before this lock was acquired, because the acquisition shows that Redis has recovered.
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

	/**
	 * Whether a release, or the acquisition of a list, has just timed out. The caller should then skip its optional
	 * calls after the work.
	 */
	public static function findsRedisSilent(): bool
	{
		return self::$hangs && self::now() - self::$failedAt < self::SERIES;
	}

	private static function now(): float
	{
		return hrtime(true) / 1e9;
	}
}
