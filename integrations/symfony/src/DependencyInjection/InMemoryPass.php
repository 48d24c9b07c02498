<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Config\Wiring;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;

/**
 * Makes the bundle's client refuse the DSN "in-memory" in any environment that is not for development or tests.
 *
 * @internal
 */
final class InMemoryPass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasDefinition(Wiring::class) || self::isForTests($container)) {
			return;
		}
		$client = new ClientService($container);
		if (!$client->isReplaced()) {
			Arguments::replace($client->definition, 'isForTests', false);
		}
	}

	/**
	 * Whether locks may be kept in memory. This ignores kernel.debug, which is often off in tests, and sometimes on in
	 * production.
	 */
	private static function isForTests(ContainerBuilder $container): bool
	{
		return $container->has('test.service_container') || !$container->hasParameter('kernel.environment')
			|| in_array($container->getParameter('kernel.environment'), ['dev', 'test'], true);
	}
}
