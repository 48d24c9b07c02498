<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Unique;

use Illuminate\Contracts\Queue\Queue;
use Illuminate\Database\Connection;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Support\Facades\Log;
use RedisLock\Common\Support\Host;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Queue\QueuedJobs;
use Throwable;
use WeakReference;

/**
 * The lock of a unique job, from its acquisition until the job is in a queue.
 *
 * Laravel has no event for a failed push. So this object lives as long as the job's object, and releases the lock if it
 * is destroyed before the job was queued.
 *
 * The lock of a unique job that will never run stays until it expires in these cases:
 * - queue:clear or horizon:clear has removed the job, unless it was pending or delayed on a "redis" or "database"
 *   queue, and our cache driver had acquired its lock.
 * - The push has failed or was rolled back, and we cannot be sure that the job is not on the queue. We cannot be sure
 *   after a timeout, in a fiber, on a Redis queue with more than 10,000 jobs, or with a driver other than "redis",
 *   "database" or "sync". The lock also stays if Redis refuses its release. Laravel 13.43 and later release the lock
 *   whenever dispatch() throws.
 * - Another cache driver has acquired the lock, and the dispatch has failed or was rolled back outside once().
 * - The worker was killed between the dispatch and its commit, as by a timeout. The retry of a once() callback does
 *   release that lock, but only if our driver has acquired it, and not for a queued listener.
 * - On Laravel 11, a middleware such as dontRelease() has dropped a ShouldBeUniqueUntilProcessing job without failing
 *   it. Such a job should wait or fail instead.
 *
 * @internal
 */
abstract class DispatchLock
{
	/** @var list<array{?Queue, ?string}> the queues that may have the job: several after a failover. Null: unknown */
	private array $queues = [];

	/**
	 * How many of $queues are delaying the job until a commit that has not happened yet. Those queues cannot contain
	 * the job.
	 */
	private int $heldBack = 0;

	private bool $pushBegan = false;

	private readonly int $process;

	public function __construct(public readonly string $name, public readonly string $owner)
	{
		$this->process = Host::processId();
	}

	public function __destruct()
	{
		$this->releaseUnlessQueued();
	}

	/** Records that the job's payload has been created for this queue. */
	public function goesTo(?Queue $queue, ?string $name): void
	{
		$this->queues[] = [$queue, $name];
	}

	/**
	 * Records that the last queue will only push the job after the commit. Our after-commit callback runs just before
	 * the queue's.
	 */
	public function holdBack(): void
	{
		$this->heldBack++;
		// Use a weak reference, so that a job whose payload then fails does not keep its lock until the transaction
		// ends.
		$reference = WeakReference::create($this);
		app('db.transactions')->addCallback(static function () use ($reference): void {
			$dispatch = $reference->get();
			if ($dispatch !== null) {
				$dispatch->heldBack--;
			}
		});
	}

	/** The connection of the last queue, if that is a database queue. */
	public function database(): ?Connection
	{
		$queue = $this->queues[count($this->queues) - 1][0] ?? null;
		return $queue instanceof DatabaseQueue ? $queue->getDatabase() : null;
	}

	/** Hands the lock over to the job, so that this object no longer releases it. */
	public function settle(): void
	{
		$this->queues = [];
		$this->heldBack = 0;
	}

	public function beforePush(object $job, int $delay): void
	{
		$this->pushBegan = true;
	}

	/**
	 * @return array<string, mixed> the fields to add to the job's payload. They contain the owner token, by which the
	 *        job can be found in its queue
	 */
	abstract public function payload(): array;

	/**
	 * Releases the lock unless the job is in a queue. Call it only when the push is over. It asks the queue, because a
	 * push can throw after the queue has stored the job.
	 *
	 * @return bool whether it released the lock
	 */
	public function releaseUnlessQueued(): bool
	{
		$queues = $this->queues;
		// Search only if the job may have been pushed, because a search reads the whole queue, and a rollback can end
		// thousands of dispatches.
		$needsSearch = $this->pushBegan || $this->heldBack < count($queues);
		$this->settle();
		if ($queues === [] || $this->process !== Host::processId()) {
			return false;
		}
		try {
			foreach ($needsSearch ? $queues : [] as [$queue, $name]) {
				$isQueued = $queue === null ? null : QueuedJobs::has($queue, $name, $this->owner);
				if ($isQueued === null && $this->pushBegan) {
					Log::warning('Pushing a unique job onto the queue failed. Its lock was kept, '
						. 'because the job may have been queued anyway', [
						'lock' => Printable::text($this->name),
					]);
				}
				if ($isQueued !== false) {
					return false;
				}
			}
			return $this->release();
		} catch (Throwable $problem) {
			// Ignore a failure of report(), because this may run in a destructor, after the application has ended.
			rescue(static fn () => report($problem), report: false);
			return false;
		}
	}

	/** Releases the lock if it still has this owner. */
	abstract protected function release(): bool;
}
