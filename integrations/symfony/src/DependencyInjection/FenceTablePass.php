<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Config\FailureTransports;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Doctor\Findings;
use RedisLock\Symfony\Handling\Readiness;
use RedisLock\Symfony\Once;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;

/**
 * Makes the fence table required if the application uses our message locks, Fenced or Once. Writes are fenced by
 * default, but an application that only uses Symfony's own locks must not need the table. This pass runs after
 * WiringPass.
 *
 * @internal
 */
final class FenceTablePass implements CompilerPassInterface
{
	/** The parameter that is true if fence_writes is not set. */
	public const BY_DEFAULT = '.redislock.fences_by_default';

	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasDefinition(Wiring::class)) {
			return;
		}
		$takesLocks = Arguments::get($container->getDefinition(Wiring::class), 'takesLocks');
		if (!$takesLocks && !ApplicationServices::isUsed($container, Once::class)) {
			return;
		}
		if ($container->getParameter(self::BY_DEFAULT) && $container->hasDefinition(Databases::class)) {
			// Add the fence table to Doctrine's schema.
			Arguments::replace($container->getDefinition(Databases::class), 'areConfigured', true);
		}
		if ($container->hasDefinition(Readiness::class)) {
			// Make each worker check for the fence table when it starts.
			Arguments::replace($container->getDefinition(Readiness::class), 'isNeeded', true);
			if ($container->hasDefinition(Findings::class)) {
				$transports = new Reference(FailureTransports::class);
				Arguments::replace($container->getDefinition(Findings::class), 'failureTransports', $transports);
			}
		}
	}
}
