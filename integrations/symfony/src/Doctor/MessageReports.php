<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Report;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Wiring;

/**
 * Reports the settings of Messenger that have no effect, and the locks that are never taken. IgnoredOptions reports
 * the options of a single message.
 *
 * @internal
 */
final class MessageReports
{
	public function __construct(private readonly Settings $settings, private readonly Wiring $wiring)
	{
	}

	/** @return iterable<Report> */
	public function ofSettings(): iterable
	{
		if (!$this->wiring->locksMessages) {
			yield from array_map(self::unlocked(...), $this->wiring->messages);
			if ($this->settings->get('fence_writes')) {
				$remedy = 'Enable Messenger and redislock.messenger. If you only use Once, set fence_connections';
				yield Settings::ignored('fence_writes', 'the bundle locks no messages', $remedy);
			}
			return;
		}
		if ($this->settings->get('messenger.grace') !== null && Capabilities::hasLocks() && !Capabilities::renews()) {
			$why = 'the polyfill cannot interrupt a handler';
			yield Settings::ignored('messenger.grace', $why, 'Install the extension');
		}
	}

	public static function misplaced(string $place): Report
	{
		return new Report(
			'lock-misplaced',
			"$place has no effect, because only a message can name a lock",
			'Move it to the class of a message that you dispatch or schedule, '
				. 'or remove it and take the lock with Fenced::run() or LockFactory.',
		);
	}

	public static function unlocked(string $class): Report
	{
		return new Report(
			'option-ignored',
			"$class is handled without its lock, because redislock.messenger is disabled",
			'Enable redislock.messenger, or remove the lock from the message.',
		);
	}
}
