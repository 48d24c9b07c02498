<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use RedisLock\Common\Retry\Reacquisition;
use RedisLock\Common\Support\Printable;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Cache\LocalFence;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Running\RunningLock;
use RedisLock\Laravel\Support\Reporter;
use RedisLock\Pdo\Writes\Scope;

/**
 * One lock of a LockedRun, from the attempt to acquire it until its release.
 *
 * @internal
 */
final class Acquisition
{
	public readonly string $name;

	/**
	 * Whether the lock was still held when the work ended. LockedRun sets this, so that the lock is not reported as
	 * lost if it expires while the release of another lock waits for Redis.
	 */
	public bool $hasOutlastedWork = false;

	/**
	 * @param RunningLock $running is listed in RunningLock::all() from acquire() to release()
	 * @param Store|null $store null if the lock is not in Redis
	 */
	public function __construct(
		private readonly GuardedMutex|LocalFence $lock,
		public readonly RunningLock $running,
		private readonly ?Store $store,
		private readonly LockPlan $plan,
		private readonly Work $work,
	) {
		$this->name = $running->name;
	}

	/** @return int|null the fencing token, or null if the lock is still held after the wait */
	public function acquire(float $wait): ?int
	{
		$this->running->begin();
		$lock = $this->lock;
		$fence = $this->store === null
			? $lock->acquire($wait)
			: $this->store->retry()->acquire(static fn (float $wait): ?int => $lock->acquire($wait), $wait);
		if ($fence !== null) {
			$this->running->acquiredAt = hrtime(true) / 1e9;
			$this->prepareForLoss();
		}
		return $fence;
	}

	/** Whether somebody else has taken the lock, even if the work has not noticed that. Ask before release(). */
	public function findsRival(): bool
	{
		return $this->running->reacquisition?->findsRival() ?? !$this->lock->isHeld();
	}

	/**
	 * Releases the lock if it was acquired, and cleans up. Call it even if acquire() has failed.
	 *
	 * @param float $minHold as for GuardedMutex::release()
	 * @param bool $hasStoppedWork whether a LostException was thrown into the work for this lock
	 */
	public function release(float $minHold, bool $hasStoppedWork): void
	{
		try {
			$this->running->reacquisition?->end();
			$minHold = $this->running->reacquisition?->minHold($minHold) ?? $minHold;
			if ($this->running->acquiredAt !== null) {
				Fences::giveBack(
					$this->lock,
					$this->name,
					$this->plan->lease,
					hrtime(true) / 1e9 - $this->running->acquiredAt,
					$hasStoppedWork || ($this->hasOutlastedWork && !$this->lock->isHeld()),
					$minHold,
					$this->store?->retry(afterWork: true),
					$this->work->kind,
				);
			}
		} finally {
			$this->running->end();
			FollowUps::afterRelease();
		}
	}

	private function prepareForLoss(): void
	{
		if ($this->store === null || !$this->lock instanceof GuardedMutex) {
			return;
		}
		$name = $this->name;
		$kind = $this->work->kind;
		// Create the claim now, even for work without fenced writes, because the claim keeps the first fencing token if
		// the lock is acquired again.
		Fences::claim($this->running);
		$isSemaphore = $this->running->limit !== null;
		[$client, $key] = $isSemaphore
			? $this->store->locate("$name:semaphore", false)
			: [$this->store->client(), $name];
		$report = static fn () => Reporter::warn(Printable::text(
			"The lock \"$name\" was lost, and Redis has no record of another holder. The $kind has acquired it again",
		));
		$renewFor = $this->plan->renewal();
		$reacquisition = new Reacquisition($this->lock, $client, $key, $renewFor, $report, $isSemaphore);
		$this->running->reacquisition = $reacquisition;
		if ($isSemaphore) {
			$reacquisition->relyOnOtherLock(static fn (): bool => Scope::claimsOf(Scope::on(null)) !== []);
		}
	}
}
