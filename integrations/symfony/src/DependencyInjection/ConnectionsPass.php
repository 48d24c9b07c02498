<?php
declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Console\SnoozedCount;
use RedisLock\Symfony\Console\ToolCommand;
use RedisLock\Symfony\Requeueing\DoctrineQueue;
use RedisLock\Symfony\Requeueing\Waker;
use RedisLock\Symfony\Support\Connections;
use Symfony\Component\DependencyInjection\Argument\IteratorArgument;
use Symfony\Component\DependencyInjection\Argument\ServiceClosureArgument;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;

/**
 * Finds the database and Redis connections, Doctrine's registry and its queues among the services, without opening any.
 *
 * @internal
 */
final class ConnectionsPass implements CompilerPassInterface
{
	private const REDIS_CLIENTS = ['Predis\Client', 'Predis\ClientInterface', 'Redis'];

	public function process(ContainerBuilder $container): void
	{
		if ($container->hasDefinition(Connections::class)) {
			self::findConnections($container);
		}
		if ($container->hasDefinition(Waker::class) && $container->has('doctrine')) {
			self::findQueues($container);
		}
	}

	private static function findConnections(ContainerBuilder $container): void
	{
		$references = [];
		foreach ($container->getDefinitions() as $id => $service) {
			$isConnection = preg_match('/^\.cache_connection\.|^doctrine(\.dbal\..+_connection)?$/', $id) === 1
				|| in_array($service->getClass(), self::REDIS_CLIENTS, true);
			if ($isConnection && $service->isShared() && !$service->isAbstract()) {
				$references[] = new Reference($id, ContainerBuilder::IGNORE_ON_UNINITIALIZED_REFERENCE);
			}
		}
		$container->getDefinition(Connections::class)->setArgument('$services', new IteratorArgument($references));
	}

	/**
	 * Gives the Waker each transport's queue, built from the transport's definition. The Waker cannot ask the
	 * transports themselves: they may be decorated, and some connect when they are created.
	 */
	private static function findQueues(ContainerBuilder $container): void
	{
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
		Arguments::replace($container->getDefinition(Waker::class), 'queues', $queues);
		if ($container->hasDefinition(ToolCommand::class)) {
			$snoozed = new Definition(SnoozedCount::class, [$queues]);
			$container->getDefinition(ToolCommand::class)->setArgument('$parked', $snoozed);
		}
	}
}
