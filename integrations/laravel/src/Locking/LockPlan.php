<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Illuminate\Cache\ArrayStore;
use Illuminate\Cache\DatabaseStore;
use Illuminate\Cache\FileStore;
use Illuminate\Contracts\Cache\Store as CacheStore;
use InvalidArgumentException;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Report;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Cache\LocalFence;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Config\Extension;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Support\Reporter;
use ValueError;

/**
 * Creates locks whose lease and renewal fit the time limit of their work.
 *
 * @internal
 */
final class LockPlan
{
	/** In seconds. */
	public readonly float $lease;

	/** Null if the locks are not in Redis. */
	public readonly ?Store $store;

	private readonly LockStores $stores;

	private readonly CacheStore $cache;

	/** The cache store if it only serves local development, and otherwise null. */
	private readonly ArrayStore|FileStore|DatabaseStore|null $local;

	private readonly bool $renews;

	private ?float $renewal = null;

	/** @param array<mixed> $settings config('redislock') */
	public function __construct(
		private readonly Work $work,
		private readonly Terms $terms,
		private readonly TimeLimit $limit,
		private readonly array $settings,
	) {
		$this->renews = Capabilities::renews();
		// Without renewal, choose a TTL that lasts until the work must have ended.
		$this->lease = $terms->lease ?? min(Extension::MAX_TTL, max(
			(float) Settings::seconds('fenced.lease', $settings),
			$this->renews ? 0 : $limit->wholeRun(),
		));
		$this->stores = new LockStores(app());
		try {
			$this->cache = $this->stores->find($terms->store);
		} catch (ValueError $problem) {
			throw new InvalidArgumentException($problem->getMessage(), 0, $problem);
		}
		$this->local = $this->stores->local($this->cache);
		$this->store = $this->local === null && $this->cache instanceof Store ? $this->cache : null;
	}

	public function lock(string $name, string $label): GuardedMutex|LocalFence
	{
		$terms = $this->terms;
		$renewFor = $this->renews ? min(Extension::MAX_TTL, $this->renewal()) : 0.0;
		try {
			if ($this->local !== null) {
				return $this->localLock($this->local, $name);
			}
			$lock = $this->stores
				->fenced($this->cache, $terms->store, $name, $this->lease, $renewFor, $terms->limit, $label);
		} catch (ValueError $problem) {
			throw new InvalidArgumentException($problem->getMessage(), 0, $problem);
		}
		if ($this->limit->isGuessed && !Environment::isDevelopment()) {
			Reporter::log(WorkReports::unenforcedTimeout($this->work->name()));
		}
		return $lock;
	}

	/**
	 * Returns for how many seconds a job may wait for a list of locks. Without renewal, that is at most half the TTL,
	 * so that the first lock has time left for the work.
	 */
	public function longestWait(): float
	{
		return min($this->limit->longestWait(), $this->renews ? INF : $this->lease / 2);
	}

	/** Seconds between two refreshes of a rotating password; INF: there is none. */
	public function loginEvery(): float
	{
		return isset($this->settings['login']) && $this->renews ? min($this->lease, 60) : INF;
	}

	/** For how many seconds the work may keep its lock. */
	public function renewal(): float
	{
		return $this->renewal ??= max(
			$this->limit->renewal($this->lease),
			$this->limit->isOpen ? $this->lease + (float) Settings::seconds('forever', $this->settings) : 0.0,
		);
	}

	private function localLock(ArrayStore|FileStore|DatabaseStore $store, string $name): LocalFence
	{
		$work = $this->work->kind;
		Reporter::log(new Report(
			'local-store',
			'Fenced uses ' . class_basename($store) . ' for its locks because the environment is "local". '
				. "These locks are not renewed, so they can expire while a $work is running. They only exclude "
				. "{$work}s that share this store (with the array store, {$work}s in the same process)",
			'For full protection, use a cache store with the "redislock" driver.',
		));
		// Use the "forever" TTL only for a job without a time limit. With that TTL, a callback in a command would leave
		// its lock blocked for a day after Ctrl-C.
		$isEndless = $this->limit->isOpen && $work === 'job';
		$least = $isEndless ? Settings::forever() : (float) Settings::seconds('fenced.lease');
		$lease = max($least, $this->limit->wholeRun());
		return new LocalFence($store, $name, $this->terms->lease ?? $lease, $this->terms->limit);
	}
}
