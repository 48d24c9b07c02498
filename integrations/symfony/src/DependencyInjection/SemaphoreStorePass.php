<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\Semaphore\Store\StoreFactory as SemaphoreStoreFactory;

/**
 * Makes framework.semaphore accept "redislock" as a resource, and use the bundle's store for it.
 *
 * @internal
 */
final class SemaphoreStorePass implements CompilerPassInterface
{
	private const STORE = 'redislock.semaphore_store';

	public function process(ContainerBuilder $container): void
	{
		foreach ($container->getDefinitions() as $id => $definition) {
			$isStore = $definition->getFactory() === [SemaphoreStoreFactory::class, 'createStore'];
			if ($isStore && (string) $definition->getArgument(0) === 'redislock') {
				$container->setAlias($id, self::STORE);
			}
		}
		if ($container->hasDefinition(self::STORE)) {
			// As in framework.semaphore, the previous store can be the name of a service.
			Arguments::referToService($container, self::STORE, 'previous');
		}
	}
}
