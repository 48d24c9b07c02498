<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Jobs;

use Fiber;
use Illuminate\Broadcasting\BroadcastEvent;
use Illuminate\Contracts\Config\Repository;
use Illuminate\Events\CallQueuedListener;
use Illuminate\Mail\SendQueuedMailable;
use Illuminate\Notifications\SendQueuedNotifications;
use Illuminate\Queue\Jobs\SyncJob;
use RedisLock\Common\Support\Report;
use RedisLock\Laravel\Cache\LiveLocks;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Locking\Callback;
use RedisLock\Laravel\Locking\Terms;
use RedisLock\Laravel\Support\Environment;
use RedisLock\Laravel\Support\Reporter;

/**
 * The settings and options of the Fenced middleware that cannot be applied to a job.
 *
 * @internal
 */
final class JobReports
{
	/** Logs what is known before the job runs. */
	public static function check(object $job, Terms $terms, Repository $config): void
	{
		if ($terms->prefersParking) {
			$fenced = $config->get('redislock.fenced');
			self::checkReplacedByWrites($job, 'wait', $fenced['wait'] ?? null, 'waitFor()');
			if ($terms->grace === INF && !$job instanceof Callback) {
				self::checkReplacedByWrites($job, 'grace', $fenced['grace'] ?? null, 'interruptAfter()');
			}
		}
	}

	/** Logs a wait for the caller's own lock, because the application takes its outcome for ordinary contention. */
	public static function checkRefusal(object $job, Terms $terms, float $wait): void
	{
		// Spare a queued job, because it returns to its queue, and runs once the lock is free.
		if (isset($job->job) && !$job->job instanceof SyncJob) {
			return;
		}
		// Another fiber is an ordinary rival, and a test holds the lock in order to play one.
		$mayBeNested = $wait > 0 && $terms->limit === null && Fiber::getCurrent() === null && !Environment::isTest();
		if ($mayBeNested && app(LiveLocks::class)->holds($terms->name)) {
			Reporter::log(Report::ofOwnLock(self::nameOf($job)));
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

	public static function notInterrupted(object $job, string $reason): Report
	{
		$work = self::kindOf($job);
		$reason = $job instanceof Callback ? 'run() never interrupts it' : $reason;
		return new Report(
			'option-ignored',
			'interruptAfter() and redislock.fenced.grace are ignored for ' . self::nameOf($job) . ", because $reason",
			"Call Fenced::checkpoint() between the steps of the $work, so that it stops when it has lost its lock.",
		);
	}

	/** @return 'job'|'callback' what a message calls the code under the lock */
	public static function kindOf(object $job): string
	{
		return $job instanceof Callback ? 'callback' : 'job';
	}

	/**
	 * Returns the application's own class, even if Laravel has wrapped it in a job. The job's displayName() is no use
	 * here, because it may contain an ID, and every job would then make a new report.
	 */
	public static function nameOf(object $job): string
	{
		return match (true) {
			$job instanceof Callback => "the callback at $job->label",
			$job instanceof CallQueuedListener => $job->class,
			$job instanceof SendQueuedMailable => get_debug_type($job->mailable),
			$job instanceof SendQueuedNotifications => get_debug_type($job->notification),
			$job instanceof BroadcastEvent => get_debug_type($job->event),
			default => get_debug_type($job),
		};
	}

	/** @param 'wait'|'grace' $setting */
	private static function checkReplacedByWrites(object $job, string $setting, mixed $value, string $method): void
	{
		// Nearly every application has the default, and its jobs must not pay for reading it properly.
		if ($value !== null && $value != Settings::DURATIONS["fenced.$setting"][0] && self::isChanged($setting)) {
			$users = self::kindOf($job) . 's';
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
