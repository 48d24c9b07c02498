<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Unique;

use Illuminate\Database\Connection;
use WeakMap;

/**
 * The unique jobs that a database queue has stored in an open transaction. A rollback deletes such a job.
 *
 * If the application acquires the locks of a batch's unique jobs itself, with UniqueLock, a database queue is searched
 * once for each job. Such batches should therefore be small.
 *
 * @internal
 */
final class UncommittedJobs
{
	/** The most jobs to track, because each costs a query after a rollback. Any further jobs keep their locks. */
	private const MOST = 1000;

	/**
	 * @var WeakMap<Connection, list<array{int, DispatchLock}>> each job, with the level of the transaction that has
	 *        stored it
	 */
	private WeakMap $jobs;

	public function __construct()
	{
		$this->jobs = new WeakMap();
	}

	/** Tracks the job until its transaction ends. Call it when the push has succeeded. */
	public function follow(DispatchLock $dispatch): void
	{
		$database = $dispatch->database();
		$level = $database?->transactionLevel() ?? 0;
		if ($database === null || $level === 0 || count($this->jobs[$database] ?? []) >= self::MOST) {
			$dispatch->settle();
			return;
		}
		$this->jobs[$database] ??= [];
		$this->jobs[$database][] = [$level, $dispatch];
	}

	public function transactionEnded(Connection $database, bool $committed): void
	{
		$jobs = $this->jobs[$database] ?? [];
		unset($this->jobs[$database]);
		$open = $database->transactionLevel();
		foreach ($jobs as [$level, $dispatch]) {
			if (!$committed && $level > $open) {
				// Ask the queue before releasing the lock, because MySQL may have committed the job's row implicitly.
				$dispatch->releaseUnlessQueued();
			} elseif ($open === 0) {
				$dispatch->settle();
			} else {
				$this->jobs[$database] ??= [];
				$this->jobs[$database][] = [min($level, $open), $dispatch];
			}
		}
	}
}
