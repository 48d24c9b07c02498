<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Fiber;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Cache\LiveLocks;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Support\Reporter;

/**
 * Reports the settings and options of Fenced that cannot be applied to a job or a callback.
 *
 * @internal
 */
final class WorkReports
{
	/**
	 * Logs the problems that are already known before the work runs.
	 *
	 * @param array<mixed> $settings config('redislock')
	 */
	public static function check(Work $work, Terms $terms, array $settings): void
	{
		if ($terms->prefersSnoozing) {
			$fenced = $settings['fenced'] ?? null;
			self::checkReplacedByWrites($work, 'wait', $fenced['wait'] ?? null, 'waitFor()');
			if ($terms->grace === INF && $work->kind === 'job') {
				self::checkReplacedByWrites($work, 'grace', $fenced['grace'] ?? null, 'interruptAfter()');
			}
		}
	}

	/**
	 * Logs a warning if the work has waited for a lock that its own caller holds. The application would otherwise
	 * mistake the refusal for ordinary contention.
	 */
	public static function checkRefusal(Work $work, Terms $terms, string $name, float $wait): void
	{
		// Do not warn in a fiber, because another fiber is an ordinary rival. Do not warn in a test either, because a
		// test may hold the lock in order to play a rival.
		$mayBeNested = $wait > 0 && $terms->limit === null && Fiber::getCurrent() === null && !Environment::isTest();
		if ($mayBeNested && app(LiveLocks::class)->holds($name)) {
			Reporter::log(Report::ofOwnLock($work->name()));
		}
	}

	public static function unenforcedTimeout(string $job): Report
	{
		return new Report(
			'pcntl-missing',
			"Laravel ignores the worker's --timeout because PHP has no pcntl extension, so $job may run for longer "
				. 'than its lock is renewed',
			"Set the job's \$timeout to its longest run, and keep that below the queue's retry_after.",
		);
	}

	/** Whether the application has asked for an interruption, as opposed to leaving the default. */
	public static function asksForInterruption(Terms $terms): bool
	{
		return $terms->grace === null ? self::isChanged('grace') : $terms->grace < INF;
	}

	public static function notInterrupted(Work $work, string $reason): Report
	{
		$reason = $work->kind === 'callback' ? 'run() never interrupts it' : $reason;
		return new Report(
			'option-ignored',
			'interruptAfter() and redislock.fenced.grace are ignored for ' . $work->name() . ", because $reason",
			"Call Fenced::checkpoint() between the steps of the $work->kind, so that it stops when it has lost its "
				. 'lock.',
		);
	}

	/** @param 'wait'|'grace' $setting */
	private static function checkReplacedByWrites(Work $work, string $setting, mixed $value, string $method): void
	{
		// Compare the raw value with the default first. Nearly every application has the default, and its jobs should
		// not pay for parsing the setting.
		if ($value !== null && $value != Settings::DURATIONS["fenced.$setting"][0] && self::isChanged($setting)) {
			$users = "{$work->kind}s";
			Reporter::log(new Report(
				'setting-ignored',
				"The setting redislock.fenced.$setting is ignored by $users that use Fenced::writes()",
				"Call $method on the $users that need it, and restore the default.",
			));
		}
	}

	/** @param 'wait'|'grace' $setting */
	private static function isChanged(string $setting): bool
	{
		$seconds = Settings::ifValid(static fn (): ?float => Settings::seconds("fenced.$setting"));
		return !in_array($seconds, [null, INF, Settings::DURATIONS["fenced.$setting"][0]], true);
	}
}
