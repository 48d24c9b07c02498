<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use ReflectionParameter;
use Symfony\Component\DependencyInjection\Definition;

/**
 * Reaches an argument of our own services by its name. A late pass cannot use Definition's own methods for that,
 * because Symfony has already turned the names into positions.
 *
 * @internal
 */
final class Arguments
{
	public static function get(Definition $service, string $name): mixed
	{
		return $service->getArgument(self::keyOf($service, $name));
	}

	/** The service must already have a value for the argument. */
	public static function replace(Definition $service, string $name, mixed $value): void
	{
		$service->replaceArgument(self::keyOf($service, $name), $value);
	}

	private static function keyOf(Definition $service, string $name): int|string
	{
		// Symfony keeps a name, without its "$", if an earlier argument is left out.
		foreach (["\$$name", $name] as $key) {
			if (array_key_exists($key, $service->getArguments())) {
				return $key;
			}
		}
		/** @var array{class-string, string} $method */
		$method = $service->getFactory() ?? [$service->getClass(), '__construct'];
		return (new ReflectionParameter($method, $name))->getPosition();
	}
}
