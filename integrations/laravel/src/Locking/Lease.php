<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Illuminate\Cache\ArrayStore;
use Illuminate\Cache\DatabaseStore;
use Illuminate\Cache\FileStore;
use Illuminate\Contracts\Config\Repository;
use Illuminate\Queue\Jobs\Job;
use Illuminate\Support\Facades\Log;
use InvalidArgumentException;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Report;
use RedisLock\GuardedMutex;
use RedisLock\Laravel\Cache\LocalFence;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Config\Extension;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Jobs\JobReports;
use RedisLock\Laravel\Jobs\TimeLimit;
use RedisLock\Laravel\Queue\JobLabel;
use RedisLock\Laravel\Queue\MockedJob;
use RedisLock\Laravel\Queue\WorkerTimeout;
use RedisLock\Laravel\Requeueing\Contention;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Support\Reporter;
use ValueError;

/**
 * Fits a job's lock to the job's timeout.
 *
 * @internal
 */
final class Lease
{
	/** @var array<string, true> the jobs that this process has warned of */
	private static array $warned = [];

	public readonly float $seconds;

	private readonly TimeLimit $limit;

	public function __construct(
		private readonly object $job,
		private readonly Terms $terms,
		private readonly Repository $config,
	) {
		$queued = MockedJob::filter($job->job ?? null);
		$worker = app(WorkerTimeout::class);
		// A job without InteractsWithQueue also has a timeout, which a lease without renewal must outlast.
		$this->limit = isset($job->job)
			? TimeLimit::of($queued, $worker, $config)
			: TimeLimit::of(JobLabel::queued($job), $worker, $config)->asOpen();
		if ($queued !== null) {
			$this->warnOfSecondWorker($queued, $worker);
		}
		// A lease that does not renew itself has to last until the job must have ended.
		$this->seconds = $terms->lease ?? min(Extension::MAX_TTL, max(
			(float) Settings::seconds('fenced.lease', $config),
			Capabilities::renews() ? 0 : $this->limit->wholeRun(),
		));
	}

	/** @return array{GuardedMutex|LocalFence, Store|null} null: the lock is not in Redis */
	public function lockAndStore(LockStores $stores): array
	{
		$terms = $this->terms;
		$lease = $this->seconds;
		$renewFor = Capabilities::renews() ? min(Extension::MAX_TTL, $this->renewal()) : 0.0;
		try {
			$cache = $stores->find($terms->store);
			$local = $stores->local($cache);
			if ($local !== null) {
				return [$this->localLock($local), null];
			}
			$wakes = $terms->parks() && Contention::knows($this->job->job ?? null);
			$name = $terms->name;
			$limit = $terms->limit;
			$label = JobLabel::of($this->job, $wakes);
			[$lock, $store] = $stores->lockAndStore($cache, $terms->store, $name, $lease, $renewFor, $limit, $label);
		} catch (ValueError $problem) {
			throw new InvalidArgumentException($problem->getMessage(), 0, $problem);
		}
		if ($this->limit->isGuessed && !Environment::isDevelopment()) {
			Reporter::log(JobReports::unenforcedTimeout(JobReports::nameOf($this->job)));
		}
		return [$lock, $store];
	}

	/** Seconds between two refreshes of a rotating password; INF: there is none. */
	public function loginEvery(): float
	{
		$hasLogin = $this->config->get('redislock.login', null) !== null;
		return $hasLogin && Capabilities::renews() ? min($this->seconds, 60) : INF;
	}

	private function renewal(): float
	{
		if (!$this->limit->isOpen) {
			return $this->limit->renewal($this->seconds);
		}
		$forever = $this->seconds + (float) Settings::seconds('forever', $this->config);
		return max($forever, $this->limit->renewal($this->seconds));
	}

	private function localLock(ArrayStore|FileStore|DatabaseStore $store): LocalFence
	{
		$work = JobReports::kindOf($this->job);
		Reporter::log(new Report(
			'local-store',
			'Fenced uses ' . class_basename($store) . ' for its locks because the environment is "local". '
				. "These locks are not renewed, so they can expire while a $work is running. They only exclude "
				. "{$work}s that share this store (with the array store, {$work}s in the same process)",
			'For full protection, use a cache store with the "redislock" driver.',
		));
		// A callback gets the ordinary lease, because Ctrl-C in a command would otherwise block the lock for a day.
		$isEndless = $this->limit->isOpen && !$this->job instanceof Callback;
		$least = $isEndless ? Settings::forever() : (float) Settings::seconds('fenced.lease');
		$lease = max($least, $this->limit->wholeRun());
		return new LocalFence($store, $this->terms->name, $this->terms->lease ?? $lease, $this->terms->limit);
	}

	/** Its queue gives a job that outlives retry_after to a second worker, which does all its work again. */
	private function warnOfSecondWorker(Job $queued, WorkerTimeout $worker): void
	{
		$after = $this->config->get("queue.connections.{$queued->getConnectionName()}.retry_after", null);
		if ($after === null) {
			return;
		}
		$timeout = $queued->timeout() ?? ($worker->option ?: null);
		$endsInTime = $timeout === null || ($timeout > 0 && $timeout < $after);
		if ($endsInTime || isset(self::$warned[$name = $queued->resolveName()])) {
			return;
		}
		self::$warned[$name] = true;
		Log::warning(sprintf(
			'%s %s, but after %d s the queue gives the job to a second worker, which runs it again. '
				. 'The job must have a timeout that is shorter than the retry_after option of the "%s" connection in '
				. 'config/queue.php.',
			Printable::text($name),
			$timeout > 0 ? "may run for $timeout s" : 'has no timeout',
			$after,
			$queued->getConnectionName(),
		));
	}
}
