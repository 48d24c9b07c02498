<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Requirements\Attributes;
use ReflectionClass;

/**
 * Searches the application's classes for messages that take a lock.
 *
 * @internal
 */
final class LockedMessages
{
	/**
	 * @param list<string> $handled the types of messages that have a handler
	 * @param list<string> $classes the classes of services. An application usually registers all of its classes
	 * @return list<string>
	 */
	public static function classes(array $handled, array $classes): array
	{
		$isLocked = static fn (string $class): bool => (class_exists($class) || interface_exists($class))
			&& (HandlersPass::areLocked([$class]) || Attributes::withoutImport($class) !== [])
			&& array_filter($handled, static fn (string $type): bool => is_a($class, $type, true)) !== [];
		return array_values(array_filter(array_unique([...$handled, ...$classes]), $isLocked));
	}

	/**
	 * Whether the application's source mentions LockStamp. We search the files, because service definitions do not show
	 * which stamps the code adds.
	 *
	 * @param array<ReflectionClass<object>> $classes
	 */
	public static function mayHaveStamp(array $classes): bool
	{
		foreach ($classes as $class) {
			$file = (string) $class->getFileName();
			$isForeign = is_file($file) && !str_starts_with($file, dirname(__DIR__) . DIRECTORY_SEPARATOR);
			if ($isForeign && str_contains((string) file_get_contents($file), 'LockStamp')) {
				return true;
			}
		}
		return false;
	}
}
