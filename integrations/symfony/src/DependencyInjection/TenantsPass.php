<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Client;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Tenants;
use RedisLock\Symfony\Handling\FencedWrites;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;

/**
 * Lets the fence table tell tenants apart, but only if the application's code chooses the prefix of its Client service.
 * It must run after Symfony has resolved parent definitions and named arguments.
 *
 * @internal
 */
final class TenantsPass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		if ($container->has(FencedWrites::class) && self::choosesPrefix($container->findDefinition(Client::class))) {
			$tenants = new Definition(Tenants::class, [new Reference(Settings::class)]);
			$container->getDefinition(FencedWrites::class)->addMethodCall('setTenants', [$tenants]);
		}
	}

	private static function choosesPrefix(Definition $client): bool
	{
		$constructors = [null, [ClientFactory::class, 'create'], [ClientFactory::class, 'construct']];
		if ($client->isSynthetic() || !in_array($client->getFactory(), $constructors, true)) {
			return true;
		}
		// A text, a parameter and an environment variable are configuration. An expression or a service is code.
		$arguments = $client->getArguments();
		return is_object($arguments[1] ?? $arguments['prefix'] ?? null);
	}
}
