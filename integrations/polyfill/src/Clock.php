<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * A clock that nobody sets, and that keeps running while the machine is suspended, as a lease in Redis does. hrtime()
 * stops during that time, and the wall clock shows it as a jump.
 *
 * If the polyfill cannot read /proc/uptime, it takes a clock that was set forward for a suspended machine. It may then
 * report a lock as lost too early.
 *
 * @internal
 */
final class Clock
{
	/** Smaller jumps are within the resolution of /proc/uptime. */
	private const LEAST_JUMP = 0.02;

	/** How far the wall clock was ahead of hrtime() at the last call, at most. */
	private static float $lead = INF;
	private static float $suspended = 0.0;

	/** In seconds. Each result goes into a variable first: see Call::undisturbed(). */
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

	/** Linux can tell a suspension from a clock that was set. Elsewhere, a lease rather ends too early than too late. */
	private static function count(float $jump, float $awake): void
	{
		// The warning of open_basedir would reach the application's error handler even with an @.
		$isReadable = function_exists('file_get_contents') && function_exists('ini_get') && !ini_get('open_basedir');
		$uptime = $isReadable && PHP_OS_FAMILY === 'Linux' ? @file_get_contents('/proc/uptime') : false;
		$uncounted = $uptime === false ? INF : (float) $uptime - $awake - self::$suspended;
		if ($uncounted > self::LEAST_JUMP) {
			self::$suspended += min($jump, $uncounted + self::LEAST_JUMP);
		}
	}
}
