<?php

declare(strict_types=1);

namespace RedisLock\Common\Retry;

use Closure;
use RedisLock;
use RedisLock\ConnectionException;
use RedisLock\FailureException;
use RedisLock\LostException;
use RedisLock\MutexFactory;
use RedisLock\QuorumException;
use RedisLock\ServerException;
use ValueError;

/**
 * Repeats a call while Redis stalls. A longer timeout for the client would also delay failovers and background
 * renewals.
 *
 * Repeat a call on the same Mutex object: it knows the owner tokens of its unanswered commands. Each method throws the
 * last FailureException when it gives up.
 *
 * @internal
 */
final class Retry
{
	private const PAUSE_MICROSECONDS = 50_000;

	private readonly float $deadline;

	/**
	 * @param Closure(): Patience $patience asked only after a failure, because reading the settings is slow
	 * @param float $limit seconds from now after which no repeat begins
	 */
	public function __construct(private readonly Closure $patience, float $limit = INF)
	{
		$this->deadline = self::now() + $limit;
	}

	/**
	 * @template T
	 *
	 * @param Closure(bool): T $call its argument: whether Redis may have run an earlier try
	 * @return T
	 */
	public function call(Closure $call): mixed
	{
		try {
			return $call(false);
		} catch (FailureException $failure) {
			return $this->resume($failure, $call);
		}
	}

	/**
	 * Continues after a first try that has failed.
	 *
	 * @template T
	 *
	 * @param Closure(bool): T $call as for call()
	 * @return T
	 */
	public function resume(FailureException $failure, Closure $call): mixed
	{
		$patience = ($this->patience)();
		$failingSince = $now = self::now();
		$wasConnected = false;
		$mayHaveRun = false;
		while (true) {
			$wasConnected = $wasConnected || !$failure instanceof ConnectionException;
			$mayHaveRun = $mayHaveRun || Cause::mayHaveRun($failure);
			$seconds = match (true) {
				$failure->timedOut => $wasConnected ? $patience->stall : $patience->connect,
				Cause::isTransient($failure) => $patience->outage,
				Refusal::is($failure) && !Refusal::isLasting($failure) => $patience->outage,
				default => 0.0,
			};
			if ($now >= min($failingSince + $seconds, $this->deadline)) {
				if ($patience->outage > 0 && Refusal::is($failure)) {
					Refusal::noteLasting($failure);
				}
				throw $failure;
			}
			usleep(self::PAUSE_MICROSECONDS);
			try {
				return $call($mayHaveRun);
			} catch (FailureException $failure) {
				$now = self::now();
			}
		}
	}

	/**
	 * Acquires within $wait seconds. Each stall during the wait gets the whole patience.
	 *
	 * @param Closure(float, bool): ?int $acquire gets the seconds that it may wait, and the argument of call()
	 * @return int|null the fence; null: somebody else holds the lock
	 */
	public function acquire(Closure $acquire, float $wait): ?int
	{
		$end = self::now() + $wait;
		do {
			$slice = min($wait, RedisLock::MAX_WAIT);
			try {
				$fence = $acquire($slice, false);
				// Subtract the slice instead of reading our clock, because an in-memory client has its own clock.
				$wait -= $slice;
			} catch (FailureException $failure) {
				$again = static fn (bool $mayHaveRun): ?int => $acquire(0.0, $mayHaveRun);
				$fence = $this->resume($failure, $again);
				$wait = $end - self::now();
			}
		} while ($fence === null && $wait > 0);
		return $fence;
	}

	/**
	 * @param Closure(): bool $release must release by owner token
	 * @param bool $wasHeld false: the caller knows that the lease was over before the first try
	 * @param (Closure(): bool)|null $isHeld whether the lease still lasts, if the caller can tell
	 * @return bool false: the lock was lost. True also if an unanswered try may have released it
	 */
	public function release(Closure $release, bool $wasHeld = true, ?Closure $isHeld = null): bool
	{
		try {
			return $release();
		} catch (FailureException $failure) {
			return $this->resumeRelease($failure, $release, $wasHeld, $isHeld);
		}
	}

	/**
	 * Continues after a first release that has failed. The parameters are those of release() and resume().
	 *
	 * If the lease ends meanwhile, a missing lock proves nothing. That counts as a loss after an outage, in which a
	 * failover may have given the lock away. If Redis has only refused us, the refusal is thrown instead.
	 *
	 * @param Closure(): bool $release
	 * @param (Closure(): bool)|null $isHeld
	 */
	public function resumeRelease(FailureException $failure, Closure $release, bool $wasHeld, ?Closure $isHeld): bool
	{
		$wasOnlyRefused = Refusal::is($failure);
		$hasEnded = false;
		$again = static function (bool $mayHaveRun) use ($release, $wasHeld, $isHeld, &$wasOnlyRefused, &$hasEnded) {
			$hasEnded = $wasHeld && $isHeld !== null && !$isHeld();
			try {
				return $release() || ($mayHaveRun && $wasHeld);
			} catch (FailureException $next) {
				$wasOnlyRefused = $wasOnlyRefused && Refusal::is($next);
				throw $next;
			}
		};
		$released = $this->resume($failure, $again);
		return !$released && $hasEnded && $wasOnlyRefused ? throw $failure : $released;
	}

	/** Releases a lock that another object or process has acquired. It returns what release() does. */
	public function releaseToken(MutexFactory $client, string $name, #[\SensitiveParameter] string $token): bool
	{
		return $this->release(static fn (): bool => $client->release($name, $token));
	}

	/**
	 * Breaks a lock, if possible by releasing it with its holder's owner token, because that can be retried. A repeated
	 * forced release could hit the next holder.
	 */
	public function forceRelease(MutexFactory $client, string $name): void
	{
		try {
			$lock = $this->call(static fn (): array => $client->inspect($name));
			if ($lock['token'] !== null) {
				$this->call(static fn () => self::useUpFence($client, $name, $lock['token']));
				$this->releaseToken($client, $name, $lock['token']);
				return;
			}
			if (!$lock['held'] && !isset($lock['nodes'])) {
				return;
			}
		} catch (ServerException | ValueError) {
			// The key holds something that is no owner token, or Redis refuses to attach. This leaves a trace too.
		}
		$client->forceRelease($name);
	}

	/**
	 * Call it before breaking an exclusive lock by its owner token. A job would otherwise take that release for lost
	 * data, and acquire its lock again.
	 *
	 * @throws ServerException if Redis, or a node of a quorum, refuses. A release may still work
	 */
	public static function useUpFence(MutexFactory $client, string $name, #[\SensitiveParameter] string $token): void
	{
		try {
			$client->lock($name, autoRelease: false)->attach($token);
		} catch (LostException) {
			// The lock is about to expire. The release may still work.
		} catch (QuorumException $failure) {
			$refusals = array_filter($failure->errors, static fn ($error): bool => $error instanceof ServerException);
			throw reset($refusals) ?: $failure;
		}
	}

	private static function now(): float
	{
		return hrtime(true) / 1e9;
	}
}
