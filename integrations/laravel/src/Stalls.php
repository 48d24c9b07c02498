<?php

declare(strict_types=1);

namespace RedisLock\Laravel;

use Closure;
use RedisLock\ConnectionException;
use RedisLock\FailureException;
use RedisLock\MutexFactory;
use RedisLock\QuorumException;
use RedisLock\ServerException;
use ValueError;

/**
 * Repeats a call while Redis stalls, for as long as Laravel's own connection would wait. A longer timeout for the
 * client would also delay failovers and background renewals.
 *
 * Repeat a call on the same Mutex object: it knows the owner tokens of its unanswered commands.
 *
 * @internal
 */
final class Stalls
{
	/** Seconds for which a release after finished work is retried in any outage. That covers a quick restart. */
	private const RELEASE_MIN = 3.0;

	/** Its limit, for a connection that has none. */
	private const RELEASE_MAX = 300.0;

	/** The extension's default timeout: a call has stalled for at least this long when it fails. */
	private const TIMEOUT = 1.0;

	private const PAUSE_MICROSECONDS = 50_000;

	/** The released extensions name the cause only in the message. A full backlog is "temporarily unavailable". */
	private const TIMED_OUT = '/no (answer|connection) (within|in time)|no sentinel answers|timed out'
		. '|temporarily unavailable|release was sent twice/';

	/** Under the polyfill, phpredis and Predis have the same words for a timeout and for a closed connection. */
	private const READ_FAILED = '/read error|while reading/';

	/** A cluster node names a master that has failed the client, whether that is stalled or dead. */
	private const MASTER_FAILED = '/ is on (\S+):(\d+), which did not answer/';

	private const TRANSIENT_CODES = ['BUSY', 'CLUSTERDOWN', 'LOADING', 'MASTERDOWN', 'READONLY', 'TRYAGAIN'];

	/** @param bool $afterWork for a release that Laravel makes after a job, a task or a callback */
	public function __construct(private readonly LockConnection|Store $source, private readonly bool $afterWork = false)
	{
	}

	/**
	 * @template T
	 *
	 * @param Closure(bool): T $call its argument: whether Redis may have run an earlier call
	 * @return T
	 * @throws FailureException
	 */
	public function call(Closure $call): mixed
	{
		try {
			return $call(false);
		} catch (FailureException $failure) {
			return $this->retry($failure, $call);
		}
	}

	/**
	 * Continues after a first call that has failed.
	 *
	 * @template T
	 *
	 * @param Closure(bool): T $call as for call()
	 * @return T
	 * @throws FailureException
	 */
	public function retry(FailureException $failure, Closure $call): mixed
	{
		$stallTimeout = $this->source->stallTimeout();
		$patience = ($this->afterWork ? min($stallTimeout, self::RELEASE_MAX) : $stallTimeout) - self::TIMEOUT;
		$jobTimeout = $this->afterWork ? self::untilJobTimeout() : INF;
		$failingSince = self::now();
		$took = INF;
		$mayHaveRun = false;
		while (true) {
			$isStall = self::isStall($failure, $took);
			$limit = max(
				$isStall ? $patience : 0.0,
				$this->afterWork && self::mayPass($failure) ? self::RELEASE_MIN : 0.0,
			);
			if ($jobTimeout < INF) {
				// In a stall, leave time for this release and two more. With a timeout of the user's own, a single
				// call may take all that is left.
				$calls = $isStall ? ($stallTimeout > 0 ? 3 : INF) : 1;
				$limit = min($limit, $jobTimeout - $calls * 2 * self::TIMEOUT);
			}
			if (self::now() - $failingSince >= $limit) {
				throw $failure;
			}
			$mayHaveRun = $mayHaveRun || self::mayHaveRun($failure);
			usleep(self::PAUSE_MICROSECONDS);
			$began = self::now();
			try {
				return $call($mayHaveRun);
			} catch (FailureException $failure) {
				$took = self::now() - $began;
			}
		}
	}

	/**
	 * Each stall during the wait gets the whole time of call().
	 *
	 * @param Closure(float, bool): ?int $acquire gets the seconds that it may wait, and the argument of call()
	 * @return int|null the fence; null: somebody else holds the lock
	 * @throws FailureException
	 */
	public function acquire(Closure $acquire, float $wait): ?int
	{
		$end = self::now() + $wait;
		do {
			$slice = min($wait, Extension::MAX_WAIT);
			try {
				$fence = $acquire($slice, false);
				$wait -= $slice;
			} catch (FailureException $failure) {
				$fence = $this->retry($failure, static fn (bool $mayHaveRun): ?int => $acquire(0.0, $mayHaveRun));
				$wait = $end - self::now();
			}
		} while ($fence === null && $wait > 0);
		return $fence;
	}

	/**
	 * @return bool false: that token does not hold the lock. True also if an unanswered call may have released it
	 * @throws FailureException
	 */
	public function release(MutexFactory $client, string $name, string $token): bool
	{
		return $this->call(static fn (bool $mayHaveRun): bool => $client->release($name, $token) || $mayHaveRun);
	}

	/**
	 * Goes by the holder's token. A forced release cannot be repeated: the second one could hit the next holder.
	 *
	 * @throws FailureException
	 */
	public function forceRelease(MutexFactory $client, string $name): void
	{
		try {
			$lock = $this->call(static fn (): array => $client->inspect($name));
			if ($lock['token'] !== null) {
				$this->release($client, $name, $lock['token']);
				return;
			}
			if (!$lock['held'] && !isset($lock['nodes'])) {
				return;
			}
		} catch (ServerException | ValueError) { // @phpstan-ignore catch.neverThrown
			// The key holds something that is no owner token.
		}
		$client->forceRelease($name);
	}

	/** @param float $took the seconds after which the call failed */
	private static function isStall(FailureException $failure, float $took): bool
	{
		if ($failure instanceof QuorumException && $failure->errors !== []) {
			$silent = array_filter($failure->errors, static fn ($error): bool => self::isStall($error, $took));
			return 2 * count($silent) >= count($failure->errors);
		}
		if (preg_match(self::MASTER_FAILED, $failure->getMessage(), $master) === 1) {
			return self::listens($master[1], $master[2]);
		}
		return !$failure instanceof ServerException && (
			preg_match(self::TIMED_OUT, $failure->getMessage()) === 1
			|| $took >= self::TIMEOUT / 2 && preg_match(self::READ_FAILED, $failure->getMessage()) === 1
		);
	}

	/** The kernel accepts a connection for a stalled server. */
	private static function listens(string $host, string $port): bool
	{
		$host = filter_var($host, FILTER_VALIDATE_IP, FILTER_FLAG_IPV6) ? "[$host]" : $host;
		$address = "tcp://$host:$port";
		return !function_exists('stream_socket_client') || @stream_socket_client($address, timeout: self::TIMEOUT);
	}

	private static function mayPass(FailureException $failure): bool
	{
		return !$failure instanceof ServerException || in_array($failure->redisCode, self::TRANSIENT_CODES, true);
	}

	private static function mayHaveRun(FailureException $failure): bool
	{
		return !$failure instanceof ConnectionException && !$failure instanceof ServerException;
	}

	/** A worker kills itself at its alarm, and the finished job would run again. Only cancelling an alarm tells its time. */
	private static function untilJobTimeout(): float
	{
		$seconds = function_exists('pcntl_alarm') ? pcntl_alarm(0) : 0;
		if ($seconds === 0) {
			return INF;
		}
		pcntl_alarm($seconds);
		return $seconds;
	}

	private static function now(): float
	{
		return hrtime(true) / 1e9;
	}
}
