<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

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
		if ($container->has(FencedWrites::class) && (new ClientService($container))->getsPrefixFromCode()) {
			$tenants = new Definition(Tenants::class, [new Reference(Settings::class)]);
			$container->getDefinition(FencedWrites::class)->addMethodCall('setTenants', [$tenants]);
		}
	}
}
