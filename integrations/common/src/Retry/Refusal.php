<?php

declare(strict_types=1);

namespace RedisLock\Common\Retry;

use RedisLock\FailureException;
use RedisLock\ServerException;

/**
 * Recognizes a server that lacks replicas or is at maxclients. Unlike a restart or a failover, neither drops a lock.
 *
 * @internal
 */
final class Refusal
{
	/** The longest pause between two releases that still belong to one series, in nanoseconds. */
	private const SERIES = 1_000_000_000;

	/** The message of the last refusal that has outlasted a release's retries. It names the server. */
	private static string $lasting = '';

	/** When that refusal was last seen. The record counts for nothing once SERIES has passed. */
	private static int $seenAt = 0;

	public static function is(FailureException $failure): bool
	{
		// maxclients has no code of its own. OOM is not listed, because a release also works at maxmemory.
		return $failure instanceof ServerException
			&& ($failure->redisCode === 'NOREPLICAS' || str_contains($failure->getMessage(), 'max number of clients'));
	}

	/**
	 * Whether the previous release has just given up on the same refusal. A rollback can release thousands of locks in
	 * a row, and would block for hours if each of them waited again.
	 */
	public static function isLasting(FailureException $failure): bool
	{
		return $failure->getMessage() === self::$lasting && hrtime(true) - self::$seenAt < self::SERIES;
	}

	public static function noteLasting(FailureException $failure): void
	{
		self::$lasting = $failure->getMessage();
		self::$seenAt = (int) hrtime(true);
	}
}
