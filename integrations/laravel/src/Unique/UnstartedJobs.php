<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Unique;

use Illuminate\Contracts\Queue\Job;
use Illuminate\Contracts\Queue\ShouldBeUniqueUntilProcessing;
use Illuminate\Events\CallQueuedListener;
use WeakMap;

/**
 * The delivered jobs that are unique until processing, and whose lock Laravel has not released yet.
 *
 * When such a job fails, Laravel assumes that it has started, and leaves its lock. But the job may have run out of
 * tries before that, or its middleware may have failed it, thrown or timed out.
 *
 * @internal
 */
final class UnstartedJobs
{
	/** @var WeakMap<Job, array{string, string, ?string}> kept beyond JobProcessed, because Fenced can fail a job later */
	private WeakMap $locks;

	public function __construct()
	{
		$this->locks = new WeakMap();
	}

	/**
	 * @param array<mixed> $payload
	 * @param array{string, string, ?string} $lock its name, owner and cache prefix
	 */
	public function follow(Job $job, array $payload, array $lock): void
	{
		$class = $payload['data']['commandName'] ?? null;
		if ($class === CallQueuedListener::class) {
			$class = $payload['displayName'] ?? null;
		}
		if (is_string($class) && is_a($class, ShouldBeUniqueUntilProcessing::class, true)) {
			$this->locks[$job] = $lock;
		}
	}

	/** Call it when this owner's lock has been released, or has turned out to be gone. */
	public function released(string $owner): void
	{
		foreach ($this->locks as $job => $lock) {
			if ($lock[1] === $owner) {
				unset($this->locks[$job]);
				return;
			}
		}
	}

	/** @return array{string, string, ?string}|null the lock that the job may still have, which the caller must release */
	public function takeLockOf(Job $job): ?array
	{
		$lock = $this->locks[$job] ?? null;
		unset($this->locks[$job]);
		return $lock;
	}

	/** The owner with which a failed job may still hold this lock, because its failed() method is running. */
	public function failedOwnerOf(string $name): ?string
	{
		foreach ($this->locks as $job => $lock) {
			if ($lock[0] === $name && $job->hasFailed()) {
				return $lock[1];
			}
		}
		return null;
	}
}
