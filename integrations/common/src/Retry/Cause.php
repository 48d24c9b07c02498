<?php

declare(strict_types=1);

namespace RedisLock\Common\Retry;

use RedisLock\ConnectionException;
use RedisLock\FailureException;
use RedisLock\GuardedMutex;
use RedisLock\LostException;
use RedisLock\ServerException;

/**
 * Tells why a call to Redis has failed. Apart from the class Refusal, no code may base a decision on an exception's
 * message.
 *
 * @internal
 */
final class Cause
{
	private const TRANSIENT_CODES = ['BUSY', 'CLUSTERDOWN', 'LOADING', 'MASTERDOWN', 'READONLY', 'TRYAGAIN'];

	private const GONE = 'the lock has been lost, and another process may now hold it';

	/** Whether the failure may come from a restart or a failover, and may therefore end by itself. */
	public static function isTransient(FailureException $failure): bool
	{
		return !$failure instanceof ServerException || in_array($failure->redisCode, self::TRANSIENT_CODES, true);
	}

	/** Whether Redis may have run the call although it failed. */
	public static function mayHaveRun(FailureException $failure): bool
	{
		return !$failure instanceof ConnectionException && !$failure instanceof ServerException;
	}

	/**
	 * Returns why a lock is lost, including the error of its last renewal. Returns null if it is held, or if the cause
	 * is unknown. Call this before the release.
	 */
	public static function ofLoss(?GuardedMutex $lock): ?string
	{
		try {
			if ($lock !== null && !$lock->isHeld()) {
				$lock->assertHeld();
			}
			return null;
		} catch (LostException $loss) {
			// Replace the general message, because the caller's own sentence already says that the lock is lost.
			return str_ends_with($loss->getMessage(), self::GONE) ? 'A renewal found it gone' : $loss->getMessage();
		}
	}
}
