<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Once;

use Illuminate\Contracts\Queue\Job;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Failed\DatabaseFailedJobProvider;
use Illuminate\Queue\Failed\DatabaseUuidFailedJobProvider;
use Illuminate\Queue\Jobs\DatabaseJob;
use Illuminate\Queue\Jobs\SyncJob;
use Illuminate\Support\Facades\DB;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Laravel\Writes\CallbackWatcher;

/**
 * Completes a fail() that was called in a once() callback, because a rollback can undo half of it. The rollback can
 * remove the job's row from failed_jobs although the job has left its queue, or put the job back into a database queue
 * although it is listed as failed.
 *
 * If a once() callback calls fail() and then throws, the job is still listed as failed, but the rollback undoes what
 * failed() has written on that connection, and the failure that the job's batch has counted there. Inside a surrounding
 * transaction, the rollback also removes the job's row from a failed_jobs table on the same connection.
 *
 * @internal
 */
final class FailedJobs
{
	public static function follow(JobFailed $event): void
	{
		if (CallbackWatcher::isAnyRunning() && !$event->job instanceof SyncJob) {
			// Wait for the job's end, because a transaction around once() can still be rolled back.
			JobRun::after($event->job, static fn () => self::complete($event), isEarly: true);
		}
	}

	private static function complete(JobFailed $event): void
	{
		$job = $event->job;
		if (!self::isListed($job)) {
			app('queue.failer')->log($event->connectionName, $job->getQueue(), $job->getRawBody(), $event->exception);
		}
		if ($job instanceof DatabaseJob) {
			$job->delete();
		}
	}

	private static function isListed(Job $job): bool
	{
		$failer = app('queue.failer');
		$row = match (true) {
			$failer instanceof DatabaseUuidFailedJobProvider => ['uuid' => $job->uuid()],
			// Search by payload, because this driver numbers its rows, and does not store a job's UUID.
			$failer instanceof DatabaseFailedJobProvider => ['payload' => $job->getRawBody()],
			default => null,
		};
		if ($row === null) {
			return $failer->find((string) $job->uuid()) !== null;
		}
		// Query the table ourselves, because the driver's find() would ask a replica, which may not have the row yet.
		$table = DB::connection(config('queue.failed.database'))->table(config('queue.failed.table'));
		return $table->useWritePdo()->where($row)->exists();
	}
}
