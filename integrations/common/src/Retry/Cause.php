<?php

declare(strict_types=1);

namespace RedisLock\Common\Retry;

use RedisLock\ConnectionException;
use RedisLock\FailureException;
use RedisLock\GuardedMutex;
use RedisLock\LostException;
use RedisLock\QuorumException;
use RedisLock\ServerException;

/**
 * Says why a call has failed. Only this class and Refusal may read the message of an exception. The patterns here serve
 * only the extension and the polyfill 1.0 to 1.2, whose exceptions have no property for their cause.
 *
 * @internal
 */
final class Cause
{
	private const TRANSIENT_CODES = ['BUSY', 'CLUSTERDOWN', 'LOADING', 'MASTERDOWN', 'READONLY', 'TRYAGAIN'];

	/** Matches the messages of timeouts. "Temporarily unavailable" means that the server's backlog is full. */
	private const TIMED_OUT = '/no (answer|connection) (within|in time)|no sentinel answers|timed out'
		. '|temporarily unavailable|release was sent twice/i';

	/**
	 * Matches messages that only mean a timeout if the call took a while, because phpredis and Predis use the same
	 * words for a closed connection.
	 */
	private const UNANSWERED = '/no answer|read error|socket error|while reading/i';

	/** Matches the error of a quorum's node that was not waited for, because other nodes had failed. */
	private const PENDING = '/had not answered yet/';

	/** Matches the message for a cluster's master that did not answer. That master may be either stalled or dead. */
	private const MASTER_FAILED = '/ is on (\S+):(\d+), which did not answer/';

	private const EXPIRED = '/(its lease has expired|\(renewFor\) is over)\W*$/';

	/**
	 * Whether Redis was silent, as opposed to refusing the connection or answering with an error.
	 *
	 * @param float $took the seconds after which the call failed
	 */
	public static function isStall(FailureException $failure, float $took): bool
	{
		// @phpstan-ignore nullCoalesce.property (since 1.3)
		return $failure->timedOut ?? self::readsAsStall($failure, $took);
	}

	/** Whether a restart or a failover can cause this failure, and end it. */
	public static function isTransient(FailureException $failure): bool
	{
		return !$failure instanceof ServerException || in_array($failure->redisCode, self::TRANSIENT_CODES, true);
	}

	/** Whether Redis may have run the call although it failed. */
	public static function mayHaveRun(FailureException $failure): bool
	{
		return !$failure instanceof ConnectionException && !$failure instanceof ServerException;
	}

	/** Whether the lease simply ran out, as opposed to Redis having given the lock away. */
	public static function isExpiry(LostException $loss): bool
	{
		// @phpstan-ignore nullCoalesce.property (since 1.3)
		return $loss->leaseExpired ?? preg_match(self::EXPIRED, $loss->getMessage()) === 1;
	}

	/**
	 * Returns why a lock is lost, including the error of its last renewal. Returns null if it is held, or if the cause
	 * is unknown. Call this before the release.
	 */
	public static function ofLoss(?object $lock): ?string
	{
		try {
			if ($lock instanceof GuardedMutex && !$lock->isHeld()) {
				$lock->assertHeld();
			}
			return null;
		} catch (LostException $loss) {
			return $loss->getMessage();
		}
	}

	private static function readsAsStall(FailureException $failure, float $took): bool
	{
		if ($failure instanceof ServerException) {
			return false;
		}
		if ($failure instanceof QuorumException && $failure->errors !== []) {
			$silent = array_filter($failure->errors, static fn ($error): bool => self::readsAsStall($error, $took));
			$pending = preg_grep(self::PENDING, array_map(static fn ($one) => $one->getMessage(), $failure->errors));
			return $silent !== [] && 2 * count($silent + (array) $pending) >= count($failure->errors);
		}
		$message = $failure->getMessage();
		if (preg_match(self::MASTER_FAILED, $message, $master) === 1) {
			return self::listens($master[1], $master[2]);
		}
		return preg_match(self::TIMED_OUT, $message) === 1
			|| ($took >= 0.5 && preg_match(self::UNANSWERED, $message) === 1);
	}

	/** Whether the server accepts a connection. The kernel does so for a stalled server, but not for a dead one. */
	private static function listens(string $host, string $port): bool
	{
		$address = str_contains($host, ':') ? "tcp://[$host]:$port" : "tcp://$host:$port";
		return !function_exists('stream_socket_client') || @stream_socket_client($address, timeout: 1.0) !== false;
	}
}
