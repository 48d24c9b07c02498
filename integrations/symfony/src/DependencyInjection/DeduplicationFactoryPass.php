<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\LockFactory as FencingLockFactory;
use RedisLock\Symfony\Locks\LazyLockFactory;
use Symfony\Component\DependencyInjection\Argument\ServiceClosureArgument;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Middleware\DeduplicateMiddleware;

/**
 * Gives deduplicate_middleware a lock factory whose fencing tokens Redis only keeps briefly. That middleware takes a
 * lock for each message, but never reads a fencing token.
 *
 * @internal
 */
final class DeduplicationFactoryPass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		$id = 'messenger.middleware.deduplicate_middleware';
		$definition = $container->hasDefinition($id) ? $container->getDefinition($id) : null;
		$factory = $definition?->getArguments()[0] ?? null;
		if ($definition !== null && $factory instanceof Reference) {
			$unfenced = new Definition(LockFactory::class, [$factory]);
			$unfenced->setFactory([FencingLockFactory::class, 'withoutFences']);
			if ($definition->getClass() === DeduplicateMiddleware::class) {
				$container->setDefinition(".redislock.$id", $unfenced);
				$closure = new ServiceClosureArgument(new Reference(".redislock.$id"));
				$unfenced = new Definition(LazyLockFactory::class, [$closure]);
				$definition->addTag('container.hot_path');
			}
			$definition->setArgument(0, $unfenced);
		}
	}
}
