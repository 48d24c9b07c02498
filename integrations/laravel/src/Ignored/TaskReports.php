<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Ignored;

use Illuminate\Console\CacheCommandMutex;
use Illuminate\Console\CommandMutex as CommandMutexContract;
use Illuminate\Console\Scheduling\Event;
use Illuminate\Console\Scheduling\Schedule;
use Illuminate\Contracts\Queue\Job;
use RedisLock\Laravel\Tasks\CommandMutex;
use RedisLock\Laravel\Tasks\EventMutex;
use RedisLock\Laravel\Tasks\TaskLease;
use RedisLock\Worker\Capabilities;
use RedisLock\Worker\Report;
use ReflectionMethod;

/**
 * The tasks that the setting redislock.task_lease does not reach. Each method returns null if it does reach them, and
 * expects the setting to be on.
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
		$tasks = rescue(static fn (): array => app(Schedule::class)->events(), [], false);
		$reports = array_map(self::ofScheduledTask(...), $tasks);
		$schedulerHasIt = array_filter($tasks, static fn (Event $task): bool =>
			$task->withoutOverlapping && $task->mutex instanceof EventMutex && self::isOurs($task->mutex->store));
		// An application may have the setting only for its scheduler, which can have a store of its own.
		$others = [self::ofCommandMutex(), $schedulerHasIt === [] ? self::ofStoreOfJobs() : null];
		return array_values(array_filter([self::ofProcess(), ...$reports, ...$others]));
	}

	/** Why this process cannot renew the lock of any task. */
	public static function ofProcess(): ?Report
	{
		if (!Capabilities::renews()) {
			return self::because('the polyfill cannot renew in the background', 'Install the redislock extension');
		}
		// These tasks have no checkpoints at which to fetch a new password.
		return config('redislock.login') === null ? null : self::because(
			'renewal could stop when the password from redislock.login expires',
			'Give the Redis user a permanent password',
		);
	}

	public static function ofScheduledTask(Event $task): ?Report
	{
		if (!$task->withoutOverlapping) {
			return null;
		}
		if (!$task->mutex instanceof EventMutex) {
			return self::ofMutex('the scheduler', $task->mutex);
		}
		if (!self::isOurs($task->mutex->store)) {
			return self::ofStore($task->mutex->store);
		}
		return $task->runInBackground && $task->user && $task->command !== null ? self::ofSudo() : null;
	}

	public static function ofCommandMutex(): ?Report
	{
		$isBound = app()->bound(CommandMutexContract::class);
		$mutex = app($isBound ? CommandMutexContract::class : CacheCommandMutex::class);
		return $mutex instanceof CommandMutex ? null : self::ofMutex('an isolated command', $mutex);
	}

	public static function ofJob(Job $job): ?Report
	{
		return self::ofStoreOfJobs() === null || !self::seemsToUseWithoutOverlapping($job) ? null : self::because(
			'the driver of the cache store "' . config('cache.default') . '" is not "redislock", and the '
				. 'WithoutOverlapping middleware always uses that store',
			'Set CACHE_STORE to a store with that driver, or replace the middleware with Fenced',
		);
	}

	/** Whether the middleware is in the job's payload, as it is for listeners, mailables and notifications. */
	public static function carriesWithoutOverlapping(Job $job): bool
	{
		return str_contains((string) ($job->payload()['data']['command'] ?? ''), 'Middleware\WithoutOverlapping"');
	}

	/** @param string|null $name a cache store; null or empty: the default one */
	public static function ofStore(?string $name): ?Report
	{
		$name = $name ?: (string) config('cache.default');
		return self::isOurs($name) || Reporter::isDevelopment() ? null : self::because(
			"the driver of the cache store \"$name\" is not \"redislock\"",
			'Set CACHE_STORE, or for the scheduler SCHEDULE_CACHE_STORE, to a store with that driver',
		);
	}

	public static function ofSudo(): Report
	{
		return self::because(
			'a background task with user() runs through sudo, so the renewal process cannot tell when it ends',
			'Remove user() or runInBackground() from the task',
		);
	}

	public static function because(string $reason, string $remedy): Report
	{
		return new Report(
			'setting-ignored',
			"redislock.task_lease is ignored, so a killed task keeps its lock until it expires: $reason",
			"$remedy, or turn task_lease off.",
		);
	}

	/** Laravel's WithoutOverlapping middleware uses the default store, and also works through a failover store. */
	private static function ofStoreOfJobs(): ?Report
	{
		$default = (string) config('cache.default');
		$isFailover = config("cache.stores.$default.driver") === 'failover';
		$store = $isFailover ? config("cache.stores.$default.stores.0") : $default;
		return self::isOurs($store) ? null : self::ofStore(null);
	}

	private static function ofMutex(string $user, object $mutex): ?Report
	{
		return Reporter::isDevelopment() ? null : self::because(
			"$user uses the mutex " . get_debug_type($mutex),
			"Remove the application's own binding of that mutex",
		);
	}

	private static function isOurs(?string $store): bool
	{
		return config('cache.stores.' . ($store ?: config('cache.default')) . '.driver') === 'redislock';
	}

	/** None of our code runs for a lock in another store, and calling middleware() once more could have side effects. */
	private static function seemsToUseWithoutOverlapping(Job $job): bool
	{
		$class = (string) ($job->payload()['data']['commandName'] ?? '');
		$method = method_exists($class, 'middleware') ? new ReflectionMethod($class, 'middleware') : null;
		$file = (string) $method?->getFileName();
		$code = is_file($file) ? php_strip_whitespace($file) : '';
		// A Fenced job may use that class only to get its old lock name.
		return preg_match('/new [\w\\\\]*WithoutOverlapping\b/', $code) === 1 && !str_contains($code, 'getLockKey')
			|| self::carriesWithoutOverlapping($job);
	}
}
