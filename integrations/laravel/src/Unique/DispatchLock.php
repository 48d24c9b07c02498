<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Unique;

use Illuminate\Contracts\Queue\Queue;
use Illuminate\Database\Connection;
use Illuminate\Queue\DatabaseQueue;
use Illuminate\Support\Facades\Log;
use InvalidArgumentException;
use RedisLock\Client;
use RedisLock\Common\Support\Host;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Config\Extension;
use RedisLock\Laravel\Config\LockConnection;
use RedisLock\Laravel\Queue\QueuedJobs;
use Throwable;
use WeakReference;

/**
 * The lock of a unique job, from its acquisition until the job is in a queue.
 *
 * Laravel has no event for a failed push. So this object lives as long as the job's object. If it ends before the job
 * was queued, it releases the lock.
 *
 * @internal
 */
final class DispatchLock
{
	/** @var list<array{?Queue, ?string}> the queues that may have the job: several after a failover. Null: unknown */
	private array $queues = [];

	/** How many of those queues hold the job back for a commit that has not come, and so cannot have it. */
	private int $heldBack = 0;

	private bool $pushBegan = false;

	private readonly int $process;

	/** @param float|null $lease for a lock without uniqueFor; null: the application has said how long it lasts */
	public function __construct(
		public readonly string $name,
		public readonly string $owner,
		public readonly string $cachePrefix,
		private readonly Client $client,
		private readonly LockConnection $connection,
		private readonly ?float $lease,
	) {
		$this->process = Host::processId();
	}

	public function __destruct()
	{
		$this->releaseUnlessQueued();
	}

	/** The job has got its payload for this queue. */
	public function goesTo(?Queue $queue, ?string $name): void
	{
		$this->queues[] = [$queue, $name];
	}

	/** The last queue will only push the job after the commit. Our callback runs just before that of the queue. */
	public function holdBack(): void
	{
		$this->heldBack++;
		// Keep it weak, so that a job whose payload then fails does not keep its lock until the transaction ends.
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

	/** From here on the lock is the job's. */
	public function settle(): void
	{
		$this->queues = [];
		$this->heldBack = 0;
	}

	/**
	 * Laravel takes the lock before it tells anybody the delay. So a lock for which the application has set no end is
	 * extended here: its lease then counts from the end of the delay.
	 *
	 * @throws InvalidArgumentException if no lock can last as long as the delay
	 */
	public function beforePush(object $job, int $delay): void
	{
		try {
			if ($this->lease !== null && $delay > 0) {
				$this->outlast($job, $delay, $delay + $this->lease);
			}
		} catch (Throwable $problem) {
			// The job will not be in the queue. With its lock nobody else could dispatch it for a day.
			$this->settle();
			$this->client->release($this->name, $this->owner);
			throw $problem;
		}
		$this->pushBegan = true;
	}

	/**
	 * Call it only when the push is over. A push can throw after the queue has stored the job, so this asks the queue.
	 *
	 * @return bool whether it released the lock
	 */
	public function releaseUnlessQueued(): bool
	{
		$queues = $this->queues;
		// A search reads the whole queue, and a rollback can end thousands of dispatches.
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
			return $this->connection->retry()->releaseToken($this->client, $this->name, $this->owner);
		} catch (Throwable $problem) {
			// In a destructor, the application may have ended already.
			rescue(static fn () => report($problem), report: false);
			return false;
		}
	}

	private function outlast(object $job, int $delay, float $seconds): void
	{
		if ($seconds > Extension::MAX_TTL && $this->connection->isSharedWithLaravel()) {
			$this->connection->extend($this->cachePrefix . $this->name, $this->owner, $seconds);
			return;
		}
		if ($delay > Extension::MAX_TTL) {
			throw new InvalidArgumentException(sprintf(
				'The unique job %s is delayed for %d seconds, but its lock can last %d seconds at most. Dispatch it '
					. 'later, or set its uniqueFor to the number of seconds after which a duplicate may be dispatched',
				$job::class,
				$delay,
				Extension::MAX_TTL,
			));
		}
		$renew = fn (): bool => $this->client->renew($this->name, $this->owner, min($seconds, Extension::MAX_TTL));
		$this->connection->retry()->call($renew);
	}
}
