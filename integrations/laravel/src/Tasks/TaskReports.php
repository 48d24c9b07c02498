<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tasks;

use Illuminate\Console\CacheCommandMutex;
use Illuminate\Console\CommandMutex as CommandMutexContract;
use Illuminate\Console\Scheduling\Event;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Contracts\Queue\Job;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Cache\TaskLease;
use RedisLock\Laravel\Support\Environment;

/**
 * Reports the tasks to which the setting redislock.task_lease cannot be applied. Only all() checks that the setting is
 * on. The other methods assume that it is, and return null if the setting does apply.
 *
 * @internal
 */
final class TaskReports
{
	/** @return list<Report> what doctor can tell from the configuration and the schedule */
	public static function all(): array
	{
		if (!TaskLease::isOn()) {
			return [];
		}
		$tasks = app(Schedule::class)->events();
		$reports = array_map(self::ofScheduledTask(...), $tasks);
		$schedulerHasIt = array_filter($tasks, static fn (Event $task): bool =>
			$task->withoutOverlapping && $task->mutex instanceof EventMutex && TaskLease::isOurs($task->mutex->store));
		// Check the store of the jobs only if the scheduler does not use the setting. An application may have the
		// setting only for its scheduler, which can have a store of its own.
		$others = [self::ofCommandMutex(), $schedulerHasIt === [] ? self::ofStoreOfJobs() : null];
		return array_values(array_filter([TaskLease::ofProcess(), ...$reports, ...$others]));
	}

	public static function ofScheduledTask(Event $task): ?Report
	{
		if (!$task->withoutOverlapping) {
			return null;
		}
		if (!$task->mutex instanceof EventMutex) {
			return self::ofMutex('the scheduler', $task->mutex);
		}
		if (!TaskLease::isOurs($task->mutex->store)) {
			return TaskLease::ofStore($task->mutex->store);
		}
		return $task->runInBackground && $task->user && $task->command !== null ? TaskLease::ofSudo() : null;
	}

	public static function ofCommandMutex(): ?Report
	{
		$isBound = app()->bound(CommandMutexContract::class);
		$mutex = app($isBound ? CommandMutexContract::class : CacheCommandMutex::class);
		return $mutex instanceof CommandMutex ? null : self::ofMutex('an isolated command', $mutex);
	}

	/**
	 * Checks the middleware in the job's payload, where listeners, mailables and notifications have theirs. Other
	 * middleware is not seen, because none of our code runs for a lock in another store, and calling middleware() once
	 * more could have side effects.
	 */
	public static function ofJob(Job $job): ?Report
	{
		$command = self::ofStoreOfJobs() === null ? '' : (string) ($job->payload()['data']['command'] ?? '');
		return !str_contains($command, 'Middleware\WithoutOverlapping"') ? null : TaskLease::ofDriver(
			self::storeOfJobs(),
			', and the WithoutOverlapping middleware always uses that store',
			'set CACHE_STORE to a store with that driver',
		);
	}

	private static function ofStoreOfJobs(): ?Report
	{
		return TaskLease::ofStore(self::storeOfJobs());
	}

	/** Laravel's WithoutOverlapping middleware uses the default store, and also works through a failover store. */
	private static function storeOfJobs(): string
	{
		$default = (string) config('cache.default');
		$isFailover = config("cache.stores.$default.driver") === 'failover';
		return $isFailover ? (string) config("cache.stores.$default.stores.0") : $default;
	}

	private static function ofMutex(string $user, object $mutex): ?Report
	{
		return Environment::isDevelopment() ? null : TaskLease::untilLocksMove(
			"$user uses the mutex " . get_debug_type($mutex),
			"remove the application's own binding of that mutex",
		);
	}
}
