<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Client;
use RedisLock\Symfony\Config\ClientFactory;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;

/**
 * Makes ClientFactory construct a Client service that the application defines itself. The factory records the client's
 * arguments, which the lock stores need.
 *
 * @internal
 */
final class OwnClientPass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		$client = $container->hasDefinition(Client::class) ? new ClientService($container) : null;
		if ($client?->callsConstructor()) {
			$client->definition->setFactory([ClientFactory::class, 'construct']);
		}
	}
}
