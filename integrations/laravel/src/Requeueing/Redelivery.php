<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use Closure;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Queue\Jobs\FakeJob;
use Illuminate\Queue\Jobs\Job as BaseJob;
use Illuminate\Queue\Jobs\SyncJob;
use RedisLock\Client;
use RedisLock\Laravel\Cache\Store;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Laravel\Queue\MockedJob;
use ValueError;

/**
 * Keeps a job with dontRelease() from running again after it has outlived retry_after and succeeded.
 *
 * Such a job leaves two records, which are locks so that every deployment can keep them. "ending" covers the time from
 * the release of its lock until Laravel has advanced its chain and batch, and "finished" follows. If the worker dies in
 * between, "ending" expires and the second delivery runs.
 *
 * @internal
 */
final class Redelivery
{
	private const ENDING_TTL = 30.0;

	private const FINISHED_TTL = 86400.0;

	private const LONGEST_QUORUM_TTL = 120.0;

	private readonly Client $client;

	private readonly string $name;

	private readonly float $start;

	private function __construct(private readonly BaseJob&Job $job, private readonly Store $store)
	{
		[$this->client, $this->name] = $store->locate("redislock:job:{$job->uuid()}", false);
		$this->start = hrtime(true) / 1e9;
	}

	/** Call it before the job runs, because the job may switch the store to another tenant. */
	public static function of(mixed $job, Store $store): ?self
	{
		$job = MockedJob::filter($job);
		$isQueued = !$job instanceof SyncJob && !$job instanceof FakeJob;
		return $isQueued && $job instanceof Job && $job->uuid() !== null ? new self($job, $store) : null;
	}

	/**
	 * Call it after the attempt to acquire, whatever its result.
	 *
	 * @param Closure(): void $requeue
	 * @return 'requeued'|'deleted'|null what became of this delivery if an earlier one did the work, or else null
	 */
	public function settle(Closure $requeue): ?string
	{
		if ($this->job->attempts() <= 1) {
			return null;
		}
		if ($this->tokenOf('ending') !== null) {
			$requeue();
			return 'requeued';
		}
		$token = $this->tokenOf('finished');
		if ($token === null) {
			return null;
		}
		$this->job->delete();
		// Mark the job as released. Otherwise Laravel would advance the chain and the batch a second time.
		JobRun::markReleased($this->job);
		rescue(fn (): bool => $this->client->release("$this->name:finished", $token));
		return 'deleted';
	}

	/** Call it after a success, before the release of the lock. */
	public function recordEnd(): void
	{
		$retryAfter = (float) (config("queue.connections.{$this->job->getConnectionName()}.retry_after") ?? 60);
		// Record nothing unless the job may have outlived retry_after. The margin is there because the job was reserved
		// before it reached the middleware, and queues count in whole seconds.
		if (hrtime(true) / 1e9 - $this->start < 0.9 * $retryAfter - 1) {
			return;
		}
		$ending = $this->client->lock("$this->name:ending", self::ENDING_TTL, autoRelease: false);
		rescue(static fn (): ?int => $ending->acquire());
		JobRun::after($this->job, function () use ($ending): void {
			if ($this->job->isDeleted() && !$this->job->isReleased() && !$this->job->hasFailed()) {
				$this->recordFinished();
			}
			$ending->release();
		});
	}

	private function recordFinished(): void
	{
		try {
			$finished = $this->client->lock("$this->name:finished", self::FINISHED_TTL, autoRelease: false);
		} catch (ValueError) {
			$finished = $this->client->lock("$this->name:finished", self::LONGEST_QUORUM_TTL, autoRelease: false);
		}
		$this->store->retry(afterWork: true)->call(static fn (): ?int => $finished->acquire());
	}

	private function tokenOf(string $record): ?string
	{
		return $this->store->retry()->call(fn (): array => $this->client->inspect("$this->name:$record"))['token'];
	}
}
