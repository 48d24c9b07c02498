<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\LockFactory as FencingLockFactory;
use Symfony\Component\DependencyInjection\ChildDefinition;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Lock\LockFactory;

/**
 * A rate limiter takes a lock for each visitor, and never reads a fence. So Redis need only keep those briefly.
 *
 * @internal
 */
final class RateLimiterPass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		foreach ($container->getDefinitions() as $id => $definition) {
			$index = match (true) {
				$definition instanceof ChildDefinition && $definition->getParent() === 'limiter' => 'index_2',
				$id === 'limiter_builder' => 1,
				default => null,
			};
			$factory = $index === null ? null : $definition->getArguments()[$index] ?? null;
			if ($factory instanceof Reference) {
				$unfenced = new Definition(LockFactory::class, [$factory]);
				$definition->setArgument($index, $unfenced->setFactory([FencingLockFactory::class, 'withoutFences']));
			}
		}
	}
}
