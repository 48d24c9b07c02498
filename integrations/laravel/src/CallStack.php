<?php
declare(strict_types=1);

namespace RedisLock\Laravel;

/**
 * Tells which part of Laravel is calling, where the framework offers no event or extension point that says so.
 *
 * @internal
 */
final class CallStack
{
	/**
	 * @template T of object
	 *
	 * @param class-string<T> $class
	 * @param int $depth how many frames to look at; 0: all
	 * @return T|null the innermost object of that class whose method is running
	 */
	public static function find(string $class, string $method, int $depth = 0): ?object
	{
		foreach (debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS, $depth) as $frame) {
			$object = $frame['object'] ?? null;
			if ($frame['function'] === $method && $object instanceof $class) {
				return $object;
			}
		}
		return null;
	}
}
