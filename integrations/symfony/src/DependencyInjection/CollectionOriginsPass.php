<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Handling\FencedWrites;
use RedisLock\Symfony\Reload\CollectionOrigins;
use Symfony\Bridge\Doctrine\ContainerAwareEventManager;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;

/**
 * Lets Doctrine's event managers note which collections a fetch join has filled. It leaves an application's own class
 * alone. It must run after Doctrine has collected its listeners, which are only lazy for the original class.
 *
 * @internal
 */
final class CollectionOriginsPass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasDefinition(FencedWrites::class) || !$container->has('doctrine.orm.entity_manager')) {
			return;
		}
		foreach (array_keys((array) $container->getParameter('doctrine.connections')) as $name) {
			$events = $container->findDefinition("doctrine.dbal.{$name}_connection.event_manager");
			if ($events->getClass() === ContainerAwareEventManager::class) {
				$events->setClass(CollectionOrigins::class);
			}
		}
	}
}
