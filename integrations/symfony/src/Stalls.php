<?php

declare(strict_types=1);

namespace RedisLock\Symfony;

use Closure;
use RedisLock\Client;
use RedisLock\ConnectionException;
use RedisLock\FailureException;
use RedisLock\MutexFactory;
use RedisLock\QuorumException;
use RedisLock\ServerException;

/**
 * Repeats a call while Redis stalls, for as long as Symfony's own connection would wait. A longer timeout for the
 * client would also delay failovers and background renewals.
 *
 * Repeat a call on the same Mutex object: it knows the owner tokens of its unanswered commands.
 *
 * @internal
 */
final class Stalls
{
	/** The default of the option "timeout" in Symfony's DSN, which limits connecting. */
	private const CONNECT_TIMEOUT = 30.0;

	/** How long a release after finished work is retried: during a restart, and during a stall at least and at most. */
	private const RELEASE_RESTART = 3.0;
	private const RELEASE_MIN = 10.0;
	private const RELEASE_MAX = 300.0;

	/**
	 * Runs $call, and repeats it after a timeout. A refused connection or an error reply ends it at once.
	 *
	 * @template T
	 *
	 * @param Closure(bool): T $call its argument is true in a repeat
	 * @param float $limit seconds after which no repeat begins
	 * @return T
	 * @throws FailureException
	 */
	public static function retry(MutexFactory $client, Closure $call, float $limit = INF): mixed
	{
		return self::repeat($client, $call, $limit, false);
	}

	/**
	 * Acquires within $wait seconds. Each stall during the wait gets the whole time of retry().
	 *
	 * @param Closure(float): ?int $acquire gets the seconds that it may wait
	 * @param float $limit seconds after which no repeat begins
	 * @return int|null the fence; null: somebody else holds the lock
	 * @throws FailureException
	 */
	public static function acquire(MutexFactory $client, Closure $acquire, float $wait, float $limit = INF): ?int
	{
		$began = Holding::now();
		$passed = 0.0;
		do {
			$slice = min(\RedisLock::MAX_WAIT, $wait - $passed);
			$waited = 0.0;
			$try = static function (bool $isRepeat) use ($acquire, $slice, &$waited): ?int {
				return $acquire($waited = $isRepeat ? 0.0 : $slice);
			};
			$fence = self::retry($client, $try, $limit - $passed);
			// The clock of an in-memory client is not ours.
			$passed = max($passed + $waited, Holding::now() - $began);
		} while ($fence === null && $passed < $wait);
		return $fence;
	}

	/**
	 * Releases after finished work. Log its exception instead of throwing it, or the work runs again.
	 *
	 * @param Closure(): bool $release must release by owner token
	 * @param bool $waitOutStall false if retry() has done that already
	 * @return bool false: the lock was lost before. After a repeat it is true, because the first try may have released
	 * @throws FailureException
	 */
	public static function release(MutexFactory $client, Closure $release, bool $waitOutStall = true): bool
	{
		$try = static fn (bool $isRepeat): bool => $release() || $isRepeat;
		return self::repeat($client, $try, $waitOutStall ? self::RELEASE_MAX : self::RELEASE_MIN, true);
	}

	/**
	 * @template T
	 *
	 * @param Closure(bool): T $call
	 * @return T
	 */
	private static function repeat(MutexFactory $client, Closure $call, float $limit, bool $isRelease): mixed
	{
		$began = Holding::now();
		$failingSince = null;
		$wasConnected = false;
		while (true) {
			try {
				return $call($failingSince !== null);
			} catch (FailureException $failure) {
				$now = Holding::now();
				$failingSince ??= $now;
				$wasConnected = $wasConnected || !$failure instanceof ConnectionException;
				$isTimeout = self::isTimeout($failure, $now - $began);
				$patience = $isTimeout ? self::patience($client, $wasConnected) : 0.0;
				// An in-memory client fails until its test says otherwise.
				if ($isRelease && $client instanceof Client && !$failure instanceof ServerException) {
					$patience = max($patience, $isTimeout ? self::RELEASE_MIN : self::RELEASE_RESTART);
				}
				if ($now - $began >= $limit || $now - $failingSince >= $patience) {
					throw $failure;
				}
			}
			usleep(50_000);
		}
	}

	/** Without a read_timeout, phpredis waits for default_socket_timeout. */
	private static function patience(MutexFactory $client, bool $wasConnected): float
	{
		$given = ClientFactory::timeouts($client);
		if ($given['timeout'] || ($given['connect_timeout'] && !$wasConnected)) {
			return 0.0;
		}
		$seconds = $given['read_timeout'] ?? (float) ini_get('default_socket_timeout');
		return min($seconds < 0.0 ? INF : $seconds, $wasConnected ? INF : self::CONNECT_TIMEOUT);
	}

	/** The released extensions name the cause only in the message. */
	private static function isTimeout(FailureException $failure, float $elapsed): bool
	{
		if ($failure instanceof QuorumException) {
			$silent = array_filter($failure->errors, static fn ($error): bool => self::isTimeout($error, $elapsed));
			return $silent !== [] && 2 * count($silent) >= count($failure->errors);
		}
		// A cluster says this of a stalled and of a dead master. The kernel accepts a connection only for the first.
		if (preg_match('/is on (\S+):(\d+), which did not answer/', $failure->getMessage(), $master) === 1) {
			$address = str_contains($master[1], ':') ? "tcp://[$master[1]]:$master[2]" : "tcp://$master[1]:$master[2]";
			return !function_exists('stream_socket_client') || @stream_socket_client($address, timeout: 1.0) !== false;
		}
		// A socket whose backlog is full.
		if (str_contains($failure->getMessage(), 'Resource temporarily unavailable')) {
			return true;
		}
		// phpredis and Predis, under the polyfill, use the same words for a closed connection. That fails at once.
		return !$failure instanceof ServerException && $elapsed >= 0.5 && preg_match(
			'/no answer|no connection|not answer|sent twice|timed out|read error|socket error|while reading/i',
			$failure->getMessage(),
		) === 1;
	}
}
