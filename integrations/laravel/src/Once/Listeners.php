<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Once;

use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Events\JobProcessed;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Events\JobQueued;
use RedisLock\Pdo\Writes\UnfinishedException;

/**
 * The events that once() follows.
 *
 * @internal
 */
final class Listeners
{
	public static function register(Dispatcher $events): void
	{
		$events->listen(JobQueued::class, Warnings::afterPush(...));
		$events->listen(JobProcessing::class, static fn (JobProcessing $event) => RunningJobs::begin($event->job));
		$events->listen([JobProcessed::class, JobExceptionOccurred::class], self::afterJob(...));
		app()->terminating(static fn () => AfterCommit::settleAll(null));
	}

	private static function afterJob(JobProcessed|JobExceptionOccurred $event): void
	{
		RunningJobs::end($event->job);
		AfterCommit::settleAll($event->job);
		$problem = $event->exception ?? null;
		if ($problem instanceof UnfinishedException && !$event->job->isDeletedOrReleased()) {
			// Each retry would meet the same mark, and a job without a limit of tries would never end.
			$event->job->fail($problem);
		}
	}
}
