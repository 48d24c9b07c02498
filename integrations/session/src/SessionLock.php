<?php

declare(strict_types=1);

namespace RedisLock\Session;

use RedisLock;
use RedisLock\ConnectionException;
use RedisLock\FailureException;
use RedisLock\LockProvider;
use RedisLock\Mutex;
use RedisLock\RedisLockException;
use SensitiveParameter;
use ValueError;

/**
 * What a session has in Redis: its lock, the count of its waiters, and a mark that it was destroyed.
 *
 * With maxWaiters, only requests that were already waiting retry while Redis is down. New ones fail immediately.
 *
 * @internal
 */
final class SessionLock
{
	private const MAX_WAITERS = 1000;

	private const QUORUM_MAX_TTL = 120.0;

	private const RETRY_PAUSE_US = 50_000;

	/** The session's lock. It is null while no session is open, and while a request continues without its lock. */
	private ?Mutex $lock = null;

	/** Redis has failed since the last acquire(), and failOpen lets the request go on. */
	private bool $isBypassed = false;

	public function __construct(
		private readonly LockProvider $client,
		private readonly float $ttl,
		private readonly float $wait,
		private readonly float $renewFor,
		private readonly ?int $maxWaiters,
		private readonly bool $verify,
		private readonly bool $failOpen,
	) {
		self::checkRange('ttl', $ttl, RedisLock::MIN_TTL, RedisLock::MAX_TTL);
		self::checkRange('wait', $wait, 0, RedisLock::MAX_WAIT);
		self::checkRange('renewFor', $renewFor, $ttl, RedisLock::MAX_TTL);
		self::checkRange('maxWaiters', $maxWaiters ?? 0, 0, self::MAX_WAITERS);
		try {
			$client->lock('session', $ttl, renewFor: $renewFor);
		} catch (ValueError $error) {
			throw new ValueError(
				"The session lock's ttl of $ttl s is invalid for this Redis client: {$error->getMessage()}",
				0,
				$error,
			);
		}
		if ($maxWaiters > 0) {
			// Try to create a semaphore now, because a quorum has none. The error would otherwise only appear when two
			// requests compete for a session.
			try {
				$client->semaphore('session', $maxWaiters);
			} catch (ValueError $error) {
				throw new ValueError(
					"The session lock's maxWaiters option cannot be used with this "
						. "Redis client: {$error->getMessage()}",
					0,
					$error,
				);
			}
		}
	}

	public function __destruct()
	{
		// Keep the lock of an open session, because PHP may save the session after the destructors have run.
		if (session_status() !== PHP_SESSION_ACTIVE) {
			$this->release();
		}
	}

	/** @throws SessionBusyException|FailureException */
	public function acquire(#[SensitiveParameter] string $id): void
	{
		$this->release();
		$this->isBypassed = false;
		$name = self::name($id);
		// Turn off the polyfill's automatic release, which would come before the session is saved at the end of a
		// request.
		$lock = $this->client->lock($name, $this->ttl, extension_loaded('redislock'), $this->renewFor);
		try {
			// Try without waiting first. That needs no permit, and reports an outage at once instead of retrying.
			$triesFirst = $this->maxWaiters !== null || $this->failOpen;
			if (!$triesFirst || $lock->acquire() === null) {
				$this->waitFor($lock, $name);
			}
			$this->lock = $lock;
		} catch (FailureException $failure) {
			// Release the lock, because Redis may have granted it.
			self::releaseOnPolyfill($lock);
			$this->tolerate($failure);
		}
	}

	/** @throws FailureException */
	public function allowsWrite(): bool
	{
		// Even without $verify, renew a lease that is about to end, because the write needs time.
		if ($this->lock === null || (!$this->verify && $this->lock->remaining() > $this->ttl / 5)) {
			return true;
		}
		try {
			return $this->renew($this->lock);
		} catch (FailureException $failure) {
			// Throw a ConnectionException, because an UncertainException would suggest that the session may have been
			// saved.
			$message = "The session was not saved: its lock could not be checked: " . self::reason($failure);
			$this->tolerate($this->failOpen ? $failure : new ConnectionException($message, 0, $failure));
			return true;
		}
	}

	public function isBypassed(): bool
	{
		return $this->isBypassed;
	}

	/**
	 * Acquires the lock again before a logout, if it was lost. Otherwise the request that has taken the lock over would
	 * write the session back after the logout.
	 *
	 * @return bool whether the lock was lost. If so, the lock is now held again, unless the wait ran out or Redis
	 *        failed
	 */
	public function regain(#[SensitiveParameter] string $id): bool
	{
		$wasLost = false;
		try {
			$wasLost = $this->lock?->renew() === false;
			if ($wasLost) {
				$this->acquire($id);
			}
		} catch (RedisLockException) {
			// Ignore the error, because the logout must happen even without the lock.
		}
		return $wasLost;
	}

	public function release(): void
	{
		// With the extension, dropping the object releases the lock. That does not wait for the reply, and never
		// throws.
		$lock = $this->lock;
		$this->lock = null;
		self::releaseOnPolyfill($lock);
	}

	/** Tells the requests that are waiting now that the session was destroyed, and not just emptied. */
	public function markDestroyed(#[SensitiveParameter] string $id): void
	{
		if ($this->lock === null) {
			return;
		}
		$name = self::name($id) . ':destroyed';
		try {
			$mark = $this->client->lock($name, $this->longestWait(), autoRelease: false);
		} catch (ValueError) {
			$mark = $this->client->lock($name, self::QUORUM_MAX_TTL, autoRelease: false);
		}
		try {
			$mark->acquire();
		} catch (RedisLockException) {
			// Ignore the error, because the logout has already happened. Without the mark, the waiters see an empty
			// session.
		}
	}

	/** @throws FailureException */
	public function wasDestroyed(#[SensitiveParameter] string $id): bool
	{
		try {
			return !$this->isBypassed && $this->client->inspect(self::name($id) . ':destroyed')['held'];
		} catch (FailureException $failure) {
			$this->tolerate($failure);
			return false;
		}
	}

	/**
	 * Returns the name of a session's lock. It hashes the secret ID, because lock names appear in messages and in
	 * `redislock ls`.
	 */
	public static function name(#[SensitiveParameter] string $id): string
	{
		return 'session:' . hash('sha256', $id);
	}

	/**
	 * Renews the lock, and retries while its lease lasts, so that a short stall of Redis does not prevent the write.
	 */
	private function renew(Mutex $lock): bool
	{
		for ($end = hrtime(true) + $this->wait * 1e9;; usleep(self::RETRY_PAUSE_US)) {
			try {
				return $lock->renew();
			} catch (FailureException $failure) {
				if ($this->failOpen || !$lock->isHeld() || hrtime(true) >= $end) {
					throw $failure;
				}
			}
		}
	}

	private function waitFor(Mutex $lock, string $name): void
	{
		// Keep the permit in a variable, so that it is only released when this method ends.
		$permit = $this->maxWaiters === null ? null : $this->takePermit($name, $this->maxWaiters);
		if ($lock->acquire($this->wait) === null) {
			throw new SessionBusyException(
				"The session did not start: it was still locked after $this->wait s ($name)",
			);
		}
	}

	private function takePermit(string $name, int $limit): Mutex
	{
		// The limit is part of the name, because all users of a semaphore must agree on it, even while a deployment
		// changes it.
		$permit = $limit === 0 ? null : $this->client->semaphore(
			"$name:waiters:$limit",
			$limit,
			$this->ttl,
			renewFor: $this->longestWait(),
		);
		if ($permit?->acquire() === null) {
			throw new SessionBusyException(
				"The session did not start: it is locked, and maxWaiters is $limit, "
					. "so no more requests may wait for it ($name)",
			);
		}
		return $permit;
	}

	private function longestWait(): float
	{
		return min($this->wait + $this->ttl, RedisLock::MAX_TTL);
	}

	private function tolerate(FailureException $failure): void
	{
		if (!$this->failOpen) {
			throw $failure;
		}
		$this->isBypassed = true;
		// Log instead of raising a warning. An error handler could turn a warning into an exception, which failOpen is
		// meant to prevent.
		error_log('redislock/session: the request continues without a session lock: ' . self::reason($failure));
	}

	/**
	 * Returns the failure's message without control characters. The message may quote a server or a setting, and must
	 * not add lines or terminal escapes to a log.
	 */
	private static function reason(FailureException $failure): string
	{
		return (string) preg_replace('/[\x00-\x1f\x7f]/', '?', $failure->getMessage());
	}

	private static function releaseOnPolyfill(?Mutex $lock): void
	{
		try {
			if (!extension_loaded('redislock')) {
				$lock?->release();
			}
		} catch (RedisLockException) {
			// The lock will expire by itself.
		}
	}

	private static function checkRange(string $option, float $value, float $least, float $most): void
	{
		if (!($value >= $least && $value <= $most)) {
			$message = 'The %s of a session lock must be %g to %.0f, not %g';
			throw new ValueError(sprintf($message, $option, $least, $most, $value));
		}
	}
}
