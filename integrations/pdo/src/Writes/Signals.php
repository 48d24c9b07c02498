<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use Closure;

/**
 * Keeps signal handlers out of our own transactions. Laravel's job timeout and Messenger's keepalive use the database
 * from a signal handler, and must not find such a transaction open.
 *
 * @internal
 */
final class Signals
{
	/**
	 * Runs handlers after the work, as PHP does with a signal that arrives during a single statement.
	 *
	 * @template T
	 * @param Closure(): T $work
	 * @return T
	 */
	public static function defer(Closure $work): mixed
	{
		static $canDefer = null;
		$canDefer ??= function_exists('pcntl_async_signals') && function_exists('pcntl_signal_dispatch');
		if (!$canDefer || !pcntl_async_signals()) {
			return $work();
		}
		try {
			pcntl_async_signals(false);
			return $work();
		} finally {
			pcntl_async_signals(true);
			pcntl_signal_dispatch();
		}
	}

	/**
	 * Whether a signal handler is running, which shows because PHP blocks all signals meanwhile. Blocking SIGKILL has
	 * no effect, and only serves to read the signal mask.
	 */
	public static function isHandling(): bool
	{
		return function_exists('pcntl_sigprocmask')
			&& pcntl_sigprocmask(SIG_BLOCK, [SIGKILL], $blocked)
			&& array_diff([SIGALRM, SIGTERM, SIGUSR1], $blocked) === [];
	}
}
