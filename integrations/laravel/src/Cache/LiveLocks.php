<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use RedisLock\Mutex;
use WeakMap;

/**
 * Knows the locks of this process. Some can be given back only by their object: those of the middleware WithoutOverlapping, and
 * those without an end. When a job has run too long, its worker kills itself, and no `finally` is run.
 *
 * @internal
 */
final class LiveLocks
{
	private const OVERLAP_PREFIX = 'laravel-queue-overlap:';

	/** @var array<int, LiveLock> Out of memory, PHP frees what only the stack has, before the polyfill can release it. */
	public array $inCall = [];

	/** @var WeakMap<LiveLock, bool> whether to give it back before the worker ends */
	private WeakMap $locks;

	/** @var WeakMap<Mutex, true> the permits and slots of funnels */
	private WeakMap $funnels;

	private bool $workerEnds = false;

	public function __construct()
	{
		$this->locks = new WeakMap();
		$this->funnels = new WeakMap();
	}

	/** Before the lock is taken, so that there is no moment in which it is held and not known here. */
	public function add(LiveLock $lock, string $name, bool $forever): void
	{
		$this->locks[$lock] = $forever || str_starts_with($name, self::OVERLAP_PREFIX);
	}

	/** @internal As add(), for the permit or the slot of a funnel. */
	public function addFunnel(Mutex $mutex): void
	{
		$this->funnels[$mutex] = true;
	}

	/** For a message: who has the lock that could not be had. Who waits for himself must not look for somebody else. */
	public function holder(string $name): string
	{
		return $this->holds($name) ? 'another lock object in this process' : 'another owner';
	}

	/** @internal */
	public function holds(string $name): bool
	{
		$ours = Fences::holder($name) !== null;
		foreach ($this->locks as $lock => $known) {
			$ours = $ours || $lock->isHeldAs($name);
		}
		return $ours;
	}

	/** The middleware does not read whether a lock was released. A worker that kills itself must know it before. */
	public function ignoresAnswer(string $name): bool
	{
		return !$this->workerEnds && str_starts_with($name, self::OVERLAP_PREFIX);
	}

	/** A worker that kills itself does not wait for a stalled Redis. */
	public function workerEnds(): bool
	{
		return $this->workerEnds;
	}

	/** Gives back what it can. What it cannot ends with its lease. */
	public function releaseAll(): void
	{
		$this->workerEnds = true;
		foreach ($this->funnels as $mutex => $known) {
			rescue(static fn () => $mutex->isHeld() && $mutex->release());
		}
		foreach ($this->locks as $lock => $release) {
			if ($release) {
				rescue($lock->releaseIfPrivate(...));
			}
		}
	}
}
