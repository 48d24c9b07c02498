<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Support\Facades\Log;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Config\ConfigReports;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Support\Reporter;

/**
 * Reads the setting redislock.task_lease, and creates the reports for tasks to which the setting cannot be applied.
 *
 * @internal
 */
final class TaskLease
{
	public static function isOn(): bool
	{
		// Treat an invalid value as on, without throwing. The first task then fails, but code that runs no task does
		// not.
		return Settings::ifValid(static fn (): bool => Settings::seconds('task_lease') !== null) ?? true;
	}

	/**
	 * @return float|null the TTL in seconds of a task's renewed lock, or null if the lock is not renewed, and gets the
	 *        task's whole expiry time as its TTL
	 */
	public static function seconds(): ?float
	{
		$seconds = Settings::seconds('task_lease');
		if ($seconds === null) {
			return null;
		}
		$obstacle = self::ofProcess();
		Reporter::log($obstacle);
		return $obstacle === null ? $seconds : null;
	}

	public static function logLoss(string $lock, string $task, ?string $reason = null): void
	{
		$context = ['lock' => $lock, 'task' => $task] + ($reason === null ? [] : ['reason' => $reason]);
		Log::warning('A task lost its lock, so another run may have overlapped it', Printable::context($context));
	}

	/** Returns the reason why this process cannot renew the lock of any task, or null if it can. */
	public static function ofProcess(): ?Report
	{
		if (!Capabilities::renews()) {
			return self::because('the polyfill cannot renew in the background', 'Install the redislock extension');
		}
		// Rule out a login callback, because these tasks have no checkpoints at which to fetch a new password.
		return config('redislock.login') === null ? null : self::because(
			'renewal could stop when the password from redislock.login expires',
			'Remove redislock.login if config/database.php has a password that does not expire',
		);
	}

	/** @param string|null $name a cache store; null or empty: the default one */
	public static function ofStore(?string $name): ?Report
	{
		$name = $name ?: (string) config('cache.default');
		return self::isOurs($name) || Environment::isDevelopment() ? null : self::ofDriver(
			$name,
			'',
			'set CACHE_STORE, or for the scheduler SCHEDULE_CACHE_STORE, to a store with that driver',
		);
	}

	/**
	 * @param string $detail continues the reason, which says that the store has another driver
	 * @param string $move the remedy if the store cannot simply change its driver
	 */
	public static function ofDriver(string $store, string $detail, string $move): Report
	{
		$reason = "the driver of the cache store \"$store\" is not \"redislock\"$detail";
		// Check whether a change of driver would move the locks. Our driver uses the same keys as Laravel's "redis"
		// driver, unless a "servers" option sends them elsewhere.
		if (config("cache.stores.$store.driver") !== 'redis' || config("cache.stores.$store.servers")) {
			return self::untilLocksMove($reason, $move);
		}
		return self::because($reason, 'Both drivers use the same keys, so you can switch one server at a time (see '
			. 'docs/laravel/cache-driver.md#switching-a-running-system). Set its driver to "redislock" in '
			. 'config/cache.php');
	}

	public static function ofSudo(): Report
	{
		return self::because(
			'a background task with user() runs through sudo, so the renewal process cannot tell when it ends',
			'Remove runInBackground() from the task if your later tasks can wait for it',
		);
	}

	/**
	 * @param string $change a change of configuration after which new tasks use other locks than the running tasks hold
	 */
	public static function untilLocksMove(string $reason, string $change): Report
	{
		return self::because($reason, ConfigReports::STOP_FIRST . $change);
	}

	public static function because(string $reason, string $remedy): Report
	{
		return new Report(
			'setting-ignored',
			"redislock.task_lease is ignored, so a killed task keeps its lock until it expires: $reason",
			"$remedy, or turn task_lease off.",
		);
	}

	public static function isOurs(?string $store): bool
	{
		return config('cache.stores.' . ($store ?: config('cache.default')) . '.driver') === 'redislock';
	}
}
