<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use ReflectionParameter;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;

/**
 * Reads and replaces an argument of our own services by its name. Definition's methods need the key under which the
 * argument is stored, and that key changes when Symfony turns the names into positions.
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

	/** Turns the argument into a reference if it is the ID of a service. */
	public static function referToService(ContainerBuilder $container, string $id, string $name): void
	{
		$value = self::get($container->getDefinition($id), $name);
		if (is_string($value) && $container->has($value)) {
			self::replace($container->getDefinition($id), $name, new Reference($value));
		}
	}

	private static function keyOf(Definition $service, string $name): int|string
	{
		// Look for the name with and without its "$". Symfony keeps the name as the key, but drops the "$", if an
		// earlier argument is left out.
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
