<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Queue;

use Illuminate\Queue\DatabaseQueue;
use Illuminate\Queue\Events\JobAttempted;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Queue\QueueManager;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Laravel\Support\Mock;
use ReflectionProperty;

/**
 * Reconnects the databases that a worker has lost without noticing, so that it can run its next job.
 *
 * @internal
 */
final class Recovery
{
	/** @param bool $hadSteps the job has had a lock or steps in a JobRun, whose queries may have lost a connection */
	public static function afterJob(JobAttempted $event, bool $hadSteps): void
	{
		$job = $event->job;
		// Include a failed job without a lock, because the idle timeout that we advise can have ended a connection.
		// Middleware such as ThrottlesExceptions turns a failure into a release. The connections of a synchronous job
		// are left to its caller.
		$hasFailed = !$job instanceof SyncJob && !Mock::is($job)
			&& (!$event->successful() || $job->isReleased());
		if ($hasFailed) {
			// Stop the job's timeout, which could end during the reconnect and fail a job that has been released.
			if (WorkerTimeout::isEnforced() && DatabaseConnections::isAnyLost()) {
				pcntl_alarm(0);
			}
			DatabaseConnections::reconnectLost(...array_values(DatabaseConnections::open()));
		}
		if ($job::class === DatabaseJob::class && ($hadSteps || $hasFailed)) {
			self::reconnectLost(JobsTable::queueOf($job));
		}
	}

	/**
	 * Call this before a worker polls a queue connection. A job or a listener may have swallowed the loss of the
	 * database, and every poll would then fail without ending the worker. A query is only sent if PDO reports a
	 * transaction that Laravel has not counted, in which the poll could not begin its own.
	 */
	public static function beforePoll(?string $connection): void
	{
		$manager = app('queue');
		$isReal = $manager instanceof QueueManager && !Mock::is($manager);
		$queue = $isReal && $manager->connected($connection) ? $manager->connection($connection) : null;
		if ($queue instanceof DatabaseQueue) {
			self::reconnectLost($queue);
		}
	}

	private static function reconnectLost(DatabaseQueue $queue): void
	{
		// Read the property, because a test's mock of the queue expects no call.
		$db = (new ReflectionProperty(DatabaseQueue::class, 'database'))->getValue($queue);
		if ($db !== null) {
			DatabaseConnections::reconnectLost($db);
		}
	}
}
