<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Locks;

use RedisLock\Common\Support\Host;
use RedisLock\GuardedMutex;

/**
 * What this process knows of a Key, and what must not be serialized with it: the live lock, and what was asked for.
 *
 * @internal
 */
final class Holding
{
	/** The lease that the lock is taken with; null: that of the store. */
	public ?float $lease = null;

	/** Set if the lock renews a short lease instead of taking its whole TTL. */
	public ?TaskLease $task = null;

	/** The Scheduler or LockableTrait has called the FencingLock itself, whether or not the lock got a task lease. */
	public bool $isKnownTask = false;

	/** How long waitAndSave() waits; null: as long as the store says. */
	public ?float $maxWait = null;

	/** The object that holds the lock, or that has tried to: it remembers the tokens that Redis never answered. */
	public ?GuardedMutex $lock = null;

	/** Redis has said that somebody took the lock away. */
	public bool $missing = false;

	/** A release has gone unanswered, so a lock that is missing afterwards need not have been lost. */
	public bool $mayBeReleased = false;

	/** It is a shared lock. */
	public bool $shared = false;

	/** Other Keys of this process may use the same object for their shared lock. */
	public bool $joined = false;

	/** False if nobody reads the fence. */
	public bool $fenced = true;

	/** It deduplicates a message during a migration. */
	public bool $deduplicates = false;

	/** Whether the extension releases the lock that is being acquired at the end of the request. */
	public bool $autoRelease = false;

	private bool $lockAutoRelease = false;
	private float $lockLease = 0.0;
	private int $pid = 0;
	private bool $owned = false;
	private float $since = 0.0;
	private float $end = 0.0;
	private bool $fresh = false;

	public static function now(): float
	{
		return hrtime(true) / 1e9;
	}

	/**
	 * Keeps the object that is about to try, so that the next attempt with the same lease is made with it, too.
	 *
	 * @param callable(): GuardedMutex $make
	 */
	public function candidate(float $lease, callable $make): GuardedMutex
	{
		$lock = $this->lock;
		$isAlike = $this->lockLease === $lease && $this->lockAutoRelease === $this->autoRelease;
		if ($lock === null || !$isAlike || $this->pid !== Host::processId()) {
			$lock = $this->lock = $make();
			$this->lockAutoRelease = $this->autoRelease;
			$this->lockLease = $lease;
			$this->pid = Host::processId();
		}
		return $lock;
	}

	/** The candidate has the lock now. $sent is when the lease began at the earliest. */
	public function took(float $sent, float $ttl): void
	{
		$this->owned = true;
		$this->missing = false;
		$this->mayBeReleased = false;
		$this->since = self::now();
		$this->end = $sent + $ttl;
		$this->fresh = true;
	}

	public function extended(float $sent, float $ttl): void
	{
		$this->end = $sent + $ttl;
		$this->fresh = false;
	}

	public function forget(): void
	{
		$this->lock = null;
		$this->owned = $this->fresh = $this->shared = $this->joined = false;
	}

	/** True if the lock was taken through this Key, by this process or by the one that it was forked from. */
	public function isOwned(): bool
	{
		return $this->owned;
	}

	public function isOfParent(): bool
	{
		return $this->lock !== null && $this->pid !== Host::processId();
	}

	/** True if the caller's time is over, even if Redis holds the lock for longer: a lease is never shortened there. */
	public function isOver(): bool
	{
		return self::now() >= $this->end;
	}

	/** Seconds until the caller's time is over. */
	public function remaining(): float
	{
		return $this->end - self::now();
	}

	/**
	 * True once, directly after the lock was taken, if the lease lasts for $ttl anyway. Symfony's Lock renews what it has
	 * just acquired; that would be a round trip for nothing.
	 */
	public function coversFirstRefresh(float $ttl): bool
	{
		$covers = $this->fresh && self::now() - $this->since < 0.005 && $ttl === $this->lockLease;
		$this->fresh = false;
		return $covers;
	}

	/** Seconds since the lock was taken. */
	public function age(): float
	{
		return self::now() - $this->since;
	}
}
