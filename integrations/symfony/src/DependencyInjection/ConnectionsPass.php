<?php
declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Messenger\Connections;
use Symfony\Component\DependencyInjection\Argument\IteratorArgument;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;

/**
 * Finds the database and Redis connections, and Doctrine's registry, among the services, without opening any.
 *
 * @internal
 */
final class ConnectionsPass implements CompilerPassInterface
{
	private const REDIS_CLIENTS = ['Predis\Client', 'Predis\ClientInterface', 'Redis'];

	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasDefinition(Connections::class)) {
			return;
		}
		$references = [];
		foreach ($container->getDefinitions() as $id => $service) {
			$isConnection = preg_match('/^\.cache_connection\.|^doctrine(\.dbal\..+_connection)?$/', $id) === 1
				|| in_array($service->getClass(), self::REDIS_CLIENTS, true);
			if ($isConnection && $service->isShared() && !$service->isAbstract()) {
				$references[] = new Reference($id, ContainerBuilder::IGNORE_ON_UNINITIALIZED_REFERENCE);
			}
		}
		$container->getDefinition(Connections::class)->setArgument(0, new IteratorArgument($references));
	}
}
