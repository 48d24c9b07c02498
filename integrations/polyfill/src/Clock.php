<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * A monotonic clock that also counts the time in which the machine is suspended, as a TTL in Redis does. hrtime() stops
 * during a suspension, so we detect one by a jump of the wall clock.
 *
 * If the polyfill cannot read /proc/uptime, it mistakes a wall clock that was set forward for a suspension. It may then
 * report a lock as lost too early.
 *
 * @internal
 */
final class Clock
{
	/**
	 * The smallest jump of the wall clock that counts, in seconds. /proc/uptime is too coarse to confirm a smaller one.
	 */
	private const LEAST_JUMP = 0.02;

	/** An upper bound on how far the wall clock was ahead of hrtime() at the last call. */
	private static float $lead = INF;
	private static float $suspended = 0.0;

	/**
	 * Returns the time in seconds. Each call's result is stored in a variable before it is used, because PHP can
	 * otherwise crash if a signal handler throws. See Call::undisturbed().
	 */
	public static function now(): float
	{
		$before = hrtime(true) / 1e9;
		$wall = microtime(true);
		$after = hrtime(true) / 1e9;
		$jump = $wall - $after - self::$lead;
		self::$lead = $wall - $before;
		if ($jump > self::LEAST_JUMP) {
			Call::undisturbed(static fn () => self::count($jump, $after));
		}
		return $after + self::$suspended;
	}

	/**
	 * Adds a jump of the wall clock to the suspended time. On Linux, /proc/uptime tells a suspension from a clock that
	 * was set. Elsewhere every jump counts, because it is safer for a lock to expire too early than too late.
	 */
	private static function count(float $jump, float $awake): void
	{
		// Skip the file under open_basedir, whose warning would reach the application's error handler even with an @.
		$isReadable = function_exists('file_get_contents') && function_exists('ini_get') && !ini_get('open_basedir');
		$uptime = $isReadable && PHP_OS_FAMILY === 'Linux' ? @file_get_contents('/proc/uptime') : false;
		$uncounted = $uptime === false ? INF : (float) $uptime - $awake - self::$suspended;
		if ($uncounted > self::LEAST_JUMP) {
			self::$suspended += min($jump, $uncounted + self::LEAST_JUMP);
		}
	}
}
