<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

/**
 * Reads the table in which each framework's SafePoint lists the methods that a lost lock may stop.
 *
 * @internal
 */
final class MethodTable
{
	/**
	 * Every closure of a listed class counts, because before PHP 8.4 a stack frame does not name the method around it.
	 *
	 * @param array<string, string> $table patterns: a class or namespace, written with slashes => its methods
	 * @param string $prefix the namespace that the table leaves out
	 */
	public static function lists(array $table, string $class, string $method, string $prefix = ''): bool
	{
		$path = strtr($class, '\\', '/');
		foreach ($table as $classes => $methods) {
			$matches = str_contains($method, '{closure') || preg_match("~^($methods)$~", $method) === 1;
			if ($matches && preg_match("~^$prefix($classes)\\b~", $path) === 1) {
				return true;
			}
		}
		return false;
	}
}
