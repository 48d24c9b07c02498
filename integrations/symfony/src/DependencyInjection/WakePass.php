<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Messenger\Requeueing\DoctrineQueue;
use RedisLock\Symfony\Messenger\Requeueing\Waker;
use Symfony\Component\DependencyInjection\Argument\ServiceClosureArgument;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;

/**
 * Gives the Waker the DSN and options of each transport. It cannot ask the transports: they may be decorated, and
 * some connect when they are created.
 *
 * @internal
 */
final class WakePass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasDefinition(Waker::class) || !$container->has('doctrine')) {
			return;
		}
		$queues = [];
		foreach ($container->findTaggedServiceIds('messenger.receiver') as $id => $tags) {
			$transport = $container->getDefinition($id);
			if ($transport->getFactory() != [new Reference('messenger.transport_factory'), 'createTransport']) {
				continue;
			}
			$container->register(".redislock.queue.$id", DoctrineQueue::class)
				->setFactory([DoctrineQueue::class, 'of'])
				->setArguments([new Reference('doctrine'), ...array_slice($transport->getArguments(), 0, 2)]);
			$queues[$tags[0]['alias'] ?? $id] = new ServiceClosureArgument(new Reference(".redislock.queue.$id"));
		}
		$container->getDefinition(Waker::class)->replaceArgument(1, $queues);
	}
}
