<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Cache\ArrayStore as BaseArrayStore;
use Illuminate\Cache\DatabaseStore;
use Illuminate\Cache\FileStore;
use Illuminate\Cache\Lock as BaseLock;
use Illuminate\Contracts\Cache\Lock as LockContract;
use RedisLock\Common\Support\Host;
use RedisLock\Laravel\Running\LocalLock;
use RedisLock\Laravel\Support\DatabaseConnections;
use ReflectionMethod;

/**
 * What Fenced has without Redis. In the tests of an application that is an ArrayLock, which has a fence and a clock of its
 * own. In the environment "local" it is the lock of one of Laravel's stores, with the time of this machine as its fence.
 *
 * @internal
 */
final class LocalFence implements LocalLock
{
	/** @var list<string> one for each job that may run at the same time */
	private readonly array $names;

	private ?LockContract $lock = null;

	/** @var array{name: string, pid: int, since: float, until: int}|null of a lock that is no ArrayLock, while we have it */
	private ?array $held = null;

	/** @param int|null $fence the one that it has; null: a new one when it is acquired */
	public function __construct(public readonly BaseArrayStore|FileStore|DatabaseStore $store, string $name, private readonly float $lease, ?int $limit = null, private ?int $fence = null)
	{
		// That store has a text column of 255 characters, and takes a refused name for a held lock.
		$name = $store instanceof DatabaseStore && !preg_match('/^[^\0]{1,190}$/uD', $name) ? hash('sha256', $name) : $name;
		$this->names = $limit === null ? [$name] : array_map(static fn (int $number) => "$name:$number", range(1, $limit));
	}

	/** dd() and exit skip the job's `finally`. A forked child leaves the lock to its parent. */
	public function __destruct()
	{
		if ($this->held !== null && $this->held['pid'] === Host::processId()) {
			if ($this->store instanceof DatabaseStore) {
				// An open transaction, such as that of once(), will never commit, and would undo the release.
				DatabaseConnections::rollBackTo([]);
			}
			rescue($this->release(...), report: false);
		}
	}

	/** On the array store it never waits: nobody else is there who could release the lock. */
	public function acquire(float $wait = 0.0): ?int
	{
		for ($end = hrtime(true) + $wait * 1e9;; usleep(50_000)) {
			foreach ($this->names as $name) {
				if ($this->take($name, (int) ceil($this->lease))) {
					return $this->fence ??= $this->lock instanceof ArrayLock ? $this->lock->fence() : (int) (microtime(true) * 1e6);
				}
			}
			if ($this->store instanceof BaseArrayStore || hrtime(true) >= $end) {
				return null;
			}
		}
	}

	public function release(bool $confirm = true, float $minHold = 0.0): bool
	{
		if ($this->lock instanceof ArrayLock) {
			return $this->lock->releaseAfter($minHold);
		}
		$left = ($this->held['since'] ?? 0) + $minHold - microtime(true);
		try {
			return $left > 0 ? $this->expireIn((int) ceil($left)) : (bool) $this->lock?->release();
		} finally {
			// Also after a failure: the destructor must not end the transactions of a process that goes on.
			$this->held = null;
		}
	}

	public function renew(?float $seconds = null): bool
	{
		return $this->lock instanceof ArrayLock
			? $this->lock->refresh($seconds)
			: $this->isHeld() && $this->expireIn((int) ceil(max($seconds ?? $this->lease, $this->remaining())));
	}

	public function isHeld(): bool
	{
		return $this->remaining() > 0;
	}

	public function remaining(): float
	{
		return $this->lock instanceof ArrayLock ? $this->lock->remaining() : max(0.0, ($this->held['until'] ?? 0) - microtime(true));
	}

	public function fence(): ?int
	{
		return $this->fence;
	}

	private function take(string $name, int $seconds): bool
	{
		$lock = $this->store->lock($name, $seconds);
		$this->lock = $lock->get() ? $lock : null;
		$held = ['name' => $name, 'pid' => Host::processId(), 'since' => $this->held['since'] ?? microtime(true), 'until' => time() + $seconds];
		$this->held = $this->lock === null || $lock instanceof ArrayLock ? null : $held;
		return $this->lock !== null;
	}

	private function expireIn(int $seconds): bool
	{
		assert($this->lock !== null && $this->held !== null);
		if (!method_exists($this->lock, 'refresh') || (new ReflectionMethod($this->lock, 'refresh'))->class === BaseLock::class) {
			// Before a version of Laravel 12, no lock can change its expiry. Since then, the base class's method only throws.
			return $this->lock->release() && $this->take($this->held['name'], $seconds);
		}
		$this->held['until'] = $this->lock->refresh($seconds) ? time() + $seconds : 0;
		return $this->held['until'] > 0;
	}
}
