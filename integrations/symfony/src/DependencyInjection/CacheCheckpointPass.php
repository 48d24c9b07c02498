<?php
declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Checkpoint\CachePool;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Checkpoint\TagAwareCachePool;
use ReflectionNamedType;
use ReflectionParameter;
use Symfony\Component\Cache\Adapter\AdapterInterface;
use Symfony\Component\Cache\Adapter\TagAwareAdapterInterface;
use Symfony\Component\Cache\Psr16Cache;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Contracts\Cache\CacheInterface;

/**
 * Adds checkpoints to the cache pools that the application's constructors ask for by interface. Decorating the pools
 * themselves would break a service that asks for a class, such as RedisAdapter.
 *
 * @internal
 */
final class CacheCheckpointPass implements CompilerPassInterface
{
	public const ENABLED = '.redislock.checkpoints';

	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasParameter(self::ENABLED)) {
			return;
		}
		$wrappers = [];
		foreach ($container->getDefinitions() as $id => $service) {
			$class = (string) $service->getClass();
			// Not every pool is tagged, and loading the class of an arbitrary service can fail.
			if (!$service->hasTag('cache.pool') && !str_starts_with($class, 'Symfony\Component\Cache\Adapter')) {
				continue;
			}
			if (is_a($class, AdapterInterface::class, true) && is_a($class, CacheInterface::class, true)) {
				$hasTags = is_a($class, TagAwareAdapterInterface::class, true);
				$wrappers[$id] = $hasTags ? TagAwareCachePool::class : CachePool::class;
			}
		}
		foreach (array_filter($container->getDefinitions(), self::belongsToApplication(...)) as $service) {
			foreach ($service->getArguments() as $key => $pool) {
				$wrapper = $pool instanceof Reference ? $wrappers[(string) $pool] ?? null : null;
				$type = $wrapper === null ? null : self::parameter($container, $service, $key)?->getType();
				if ($wrapper && $type instanceof ReflectionNamedType && is_a($wrapper, $type->getName(), true)) {
					$service->setArgument($key, new Definition($wrapper, [$pool, new Reference(Checkpoints::class)]));
				}
			}
		}
	}

	/** The frameworks use their own caches in the middle of work that must not be left half done. */
	private static function belongsToApplication(Definition $service): bool
	{
		$class = (string) $service->getClass();
		return $service->getFactory() === null
			&& ($class === Psr16Cache::class || !in_array(strstr($class, '\\', true), ['Symfony', 'Doctrine'], true));
	}

	private static function parameter(
		ContainerBuilder $container,
		Definition $service,
		int|string $key,
	): ?ReflectionParameter {
		$constructor = $container->getReflectionClass($service->getClass(), false)?->getConstructor();
		$parameters = $constructor?->getParameters() ?? [];
		return ($parameters + array_column($parameters, null, 'name'))[$key] ?? null;
	}
}
