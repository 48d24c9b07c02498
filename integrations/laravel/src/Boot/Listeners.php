<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Boot;

use Closure;
use Illuminate\Bus\DatabaseBatchRepository;
use Illuminate\Console\Events\CommandStarting;
use Illuminate\Console\Events\ScheduledTaskFinished;
use Illuminate\Console\Events\ScheduledTaskStarting;
use Illuminate\Contracts\Events\Dispatcher;
use Illuminate\Contracts\Queue\Job;
use Illuminate\Database\Events\ConnectionEvent;
use Illuminate\Database\Events\TransactionCommitted;
use Illuminate\Database\Events\TransactionRolledBack;
use Illuminate\Queue\CallQueuedHandler;
use Illuminate\Queue\Console\ClearCommand;
use Illuminate\Queue\Events\JobAttempted;
use Illuminate\Queue\Events\JobExceptionOccurred;
use Illuminate\Queue\Events\JobFailed;
use Illuminate\Queue\Events\JobPopping;
use Illuminate\Queue\Events\JobProcessed;
use Illuminate\Queue\Events\JobProcessing;
use Illuminate\Queue\Events\JobQueued;
use Illuminate\Queue\Events\JobQueueing;
use Illuminate\Queue\Events\JobRetryRequested;
use Illuminate\Queue\Events\JobTimedOut;
use Illuminate\Queue\Events\WorkerStarting;
use Illuminate\Queue\Events\WorkerStopping;
use Illuminate\Queue\Queue;
use Illuminate\Queue\TimeoutExceededException;
use Illuminate\Queue\Worker;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Laravel\Cache\AnyStore;
use RedisLock\Laravel\Cache\Fences;
use RedisLock\Laravel\Cache\LiveLocks;
use RedisLock\Laravel\Cache\TaskLease;
use RedisLock\Laravel\Checkpoint\Checkpoints;
use RedisLock\Laravel\Checkpoint\Transactions;
use RedisLock\Laravel\Console\ClearingQueueManager;
use RedisLock\Laravel\Locking\BatchTransactions;
use RedisLock\Laravel\Once\AfterCommit;
use RedisLock\Laravel\Once\FailedJobs;
use RedisLock\Laravel\Queue\JobRun;
use RedisLock\Laravel\Queue\Recovery;
use RedisLock\Laravel\Queue\WorkerTimeout;
use RedisLock\Laravel\Reload\StaleModelException;
use RedisLock\Laravel\Reload\Watcher;
use RedisLock\Laravel\Requeueing\Contention;
use RedisLock\Laravel\Support\CallStack;
use RedisLock\Laravel\Support\DatabaseConnections;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Support\Reporter;
use RedisLock\Laravel\Tasks\EventMutex;
use RedisLock\Laravel\Tasks\TaskReports;
use RedisLock\Laravel\Unique\UniqueJobs;
use RedisLock\Laravel\Writes\CallbackWatcher;
use RedisLock\Laravel\Writes\FencedPdo;
use RedisLock\Laravel\Writes\FencedWrites;
use RedisLock\Pdo\Writes\UnfinishedException;

/**
 * Follows the events of the queue, the scheduler and the database. Each listener asks the current container for its
 * service, because Octane and an application's tests replace the container.
 *
 * @internal
 */
final class Listeners
{
	public static function register(Dispatcher $events): void
	{
		self::forgetEarlierTest();
		self::uniqueJobs($events);
		$worker = app()->instance(WorkerTimeout::class, new WorkerTimeout());
		self::timeouts($events, $worker);
		$watcher = new Watcher();
		self::afterOtherListeners($events, $watcher);
		$events->listen(JobRetryRequested::class, static fn (JobRetryRequested $event) => Contention::reset($event));
		self::jobRuns($events, $worker);
		$events->listen(ScheduledTaskFinished::class, static function (ScheduledTaskFinished $event): void {
			if ($event->task->withoutOverlapping && $event->task->mutex instanceof EventMutex) {
				$event->task->mutex->detach($event->task);
			}
		});
		$events->listen(TransactionCommitted::class, static function (TransactionCommitted $event): void {
			if (!FencedWrites::isUsed()) {
				return;
			}
			CallbackWatcher::afterCommit($event->connection);
			$pdo = $event->connection->getRawPdo();
			if ($pdo instanceof FencedPdo) {
				$pdo->commits->reported();
			}
		});
		self::once($events);
		self::ignoredTaskLease($events);
		app()->afterResolving(DatabaseBatchRepository::class, static fn ($one) => BatchTransactions::watch($one));
		// The handler starts the reload's watch too, because Event::fake() and Job::fire() announce no job.
		app()->extend(CallQueuedHandler::class, static fn ($handler) => tap($handler, $watcher->start(...)));
	}

	/** Listens for an event of a queue's job. An application may test its own listener with any object as the job. */
	private static function onJob(Dispatcher $events, string $name, Closure $listener): void
	{
		$events->listen($name, static function (mixed $event) use ($listener): void {
			if ($event->job instanceof Job) {
				$listener($event);
			}
		});
	}

	/** Wildcard listeners run last. Keep to one, because Laravel compares every new event name with each of them. */
	private static function afterOtherListeners(Dispatcher $events, Watcher $watcher): void
	{
		$events->listen('Illuminate\Queue\Events\Job*', static fn (string $name) => match ($name) {
			// The other listeners' queries would end the watch, because no job is running yet.
			JobProcessing::class => $watcher->start(),
			// By now, the worker has written to failed_jobs.
			JobFailed::class => Transactions::reopen(),
			default => null,
		});
	}

	private static function uniqueJobs(Dispatcher $events): void
	{
		$jobs = static fn (): UniqueJobs => app(UniqueJobs::class);
		Queue::createPayloadUsing(static fn ($connection, $queue, array $payload): array =>
			UniqueJobs::isUnique($payload) && app()->bound(UniqueJobs::class)
				? $jobs()->payload($payload, $connection, $queue)
				: []);
		$events->listen(JobQueueing::class, static fn (JobQueueing $event) =>
			is_object($event->job) ? $jobs()->pushing($event->job, (int) $event->delay) : null);
		$events->listen(JobQueued::class, static fn (JobQueued $event) =>
			is_object($event->job) ? $jobs()->queued($event->job) : null);
		self::onJob($events, JobExceptionOccurred::class, static fn (JobExceptionOccurred $event) =>
			$jobs()->exception($event->job));
		self::onJob($events, JobFailed::class, static function (JobFailed $event) use ($jobs): void {
			$lock = $jobs()->unstarted->takeLockOf($event->job);
			if ($lock !== null) {
				// A worker that is about to kill itself must not wait for a stalled Redis.
				$mayRetry = !$event->exception instanceof TimeoutExceededException;
				rescue(static fn () => (new AnyStore($mayRetry))->release(...$lock));
			}
			$jobs()->failed($event->job);
		});
		$ended = static fn (ConnectionEvent $event) => app()->resolved(UniqueJobs::class)
			? $jobs()->uncommitted->transactionEnded($event->connection, $event instanceof TransactionCommitted)
			: null;
		$events->listen([TransactionCommitted::class, TransactionRolledBack::class], $ended);
		app()->terminating(static fn () => app()->resolved(UniqueJobs::class) ? $jobs()->releaseUnqueued() : null);
		foreach ([ClearCommand::class, 'Laravel\Horizon\Console\ClearCommand'] as $command) {
			app()->bindMethod("$command@handle", static fn ($command, $app) =>
				ClearingQueueManager::run($command, $app));
		}
	}

	private static function timeouts(Dispatcher $events, WorkerTimeout $worker): void
	{
		self::onJob($events, JobTimedOut::class, static function (JobTimedOut $event) use ($worker): void {
			// @phpstan-ignore-next-line Laravel 13 has this property
			if (!(Worker::$killOnTimeout ?? true)) {
				// Laravel 13 throws into the job instead. The job may catch that and go on, so it keeps its locks.
				return;
			}
			// The worker kills itself next, by a signal that leaves no time for anything else.
			Checkpoints::beforeKill();
			Fences::releaseAll();
			app(LiveLocks::class)->releaseAll();
			// The alarm has gone off, so it does not limit the listeners that follow.
			$worker->end($event->job);
		});
		// Laravel 11 has no such event. There the timeout of a worker is not known, only that of a job.
		$events->listen(WorkerStarting::class, static function (WorkerStarting $event) use ($worker): void {
			$worker->option = $worker->lastOption = (int) $event->workerOptions->timeout;
		});
		$events->listen(WorkerStopping::class, static function () use ($worker): void {
			$worker->option = null;
		});
	}

	/** These tasks may take their locks without calling any of our code. */
	private static function ignoredTaskLease(Dispatcher $events): void
	{
		// Every job and command passes here, so this keeps the real repository instead of calling a test's mock of it.
		$config = config();
		$isOn = static fn (): bool => isset($config->get('redislock')['task_lease']) && TaskLease::isOn();
		$report = static fn (Closure $find) => Reporter::log(rescue($find, null, false));
		$events->listen(
			ScheduledTaskStarting::class,
			static function (ScheduledTaskStarting $event) use ($isOn, $report): void {
				if ($isOn()) {
					$report(static fn () => TaskReports::ofScheduledTask($event->task));
				}
			},
		);
		$events->listen(CommandStarting::class, static function (CommandStarting $event) use ($isOn, $report): void {
			if ($isOn() && $event->input->hasParameterOption('--isolated')) {
				$report(TaskReports::ofCommandMutex(...));
			}
		});
		self::onJob($events, JobProcessing::class, static function (JobProcessing $event) use ($isOn, $report): void {
			if ($isOn()) {
				$report(static fn () => TaskReports::ofJob($event->job));
			}
		});
	}

	private static function once(Dispatcher $events): void
	{
		$events->listen(JobQueued::class, static fn (JobQueued $event) => CallbackWatcher::afterPush($event));
		self::onJob($events, JobFailed::class, static fn (JobFailed $event) => FailedJobs::follow($event));
		app()->terminating(static fn () => FencedWrites::isUsed() ? AfterCommit::settleAll() : null);
	}

	/** Some state is static, because a job can replace the container. In a test suite, it would outlive its test. */
	private static function forgetEarlierTest(): void
	{
		// An application that boots inside a job, as for config:cache, does not begin another test.
		if (Environment::isTest() && CallStack::find(Job::class, 'fire') === null) {
			AfterCommit::forgetAll();
			JobRun::forgetAll();
			Transactions::forgetAll();
		}
	}

	/** Every job passes here, and Laravel prepares each listener anew for each event, so they are few. */
	private static function jobRuns(Dispatcher $events, WorkerTimeout $worker): void
	{
		$events->listen(JobPopping::class, static function (JobPopping $event): void {
			DatabaseConnections::refresh();
			// Stop the worker before it takes a job, because it would otherwise fail each of them in turn.
			Capabilities::checkVersion();
			Recovery::beforePoll($event->connectionName);
		});
		self::onJob($events, JobProcessing::class, static function (JobProcessing $event) use ($worker): void {
			app(UniqueJobs::class)->begin($event->job);
			$worker->begin($event->job);
			JobRun::begin($event->job);
		});
		self::onJob($events, JobProcessed::class, static function (JobProcessed $event): void {
			app(UniqueJobs::class)->end($event->job);
			JobRun::end($event->job);
		});
		self::onJob($events, JobExceptionOccurred::class, self::afterException(...));
		self::onJob($events, JobAttempted::class, static function (JobAttempted $event) use ($worker): void {
			// Not at JobProcessed: the alarm also covers that event's listeners and the job's deferred callbacks.
			$worker->end($event->job);
			$hadSteps = JobRun::finish($event->job);
			Recovery::afterJob($event, $hadSteps);
		});
	}

	private static function afterException(JobExceptionOccurred $event): void
	{
		JobRun::end($event->job);
		$problem = $event->exception;
		$isFinal = $problem instanceof UnfinishedException || $problem instanceof StaleModelException;
		if ($isFinal && !$event->job->isDeletedOrReleased()) {
			// Each retry would meet the same mark or model, and a job without a limit of tries would never end.
			$event->job->fail($problem);
		}
	}
}
