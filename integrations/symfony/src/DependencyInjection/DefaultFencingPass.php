<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Config\FailureTransports;
use RedisLock\Symfony\Doctor\Findings;
use RedisLock\Symfony\Handling\FencedWrites;
use RedisLock\Symfony\Handling\Readiness;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Writes\Databases;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;

/**
 * Fences the writes of every locked message, if the application has Doctrine and has not set fence_writes.
 *
 * @internal
 */
final class DefaultFencingPass implements CompilerPassInterface
{
	/** This parameter exists if fence_writes is not set. It says whether the application has set fence_connections. */
	private const APPLIES = '.redislock.fences_by_default';

	/**
	 * @param array<string, mixed> $config
	 * @return array<string, mixed> the configuration for FencedWritesPass
	 */
	public static function load(array $config, ContainerBuilder $container): array
	{
		if (!isset($config['fence_writes'])) {
			$container->setParameter(self::APPLIES, $config['fence_connections'] !== []);
		}
		// True gives each connection a wrapper for the fence alone. That would slow down every query, so the default
		// shares the wrapper of the checkpoints if there is one.
		return $config + ['fence_writes' => !$config['messenger']['checkpoints']];
	}

	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasParameter(self::APPLIES) || !$container->has(Databases::class)) {
			return;
		}
		$container->getDefinition(Databases::class)->replaceArgument(2, $container->getParameter(self::APPLIES));
		if (!$container->has(FencedWrites::class)) {
			return;
		}
		$container->getDefinition(Requirements::class)->setArgument('$fenceWrites', true);
		$container->register(Readiness::class, Readiness::class)
			->setArguments([new Reference(Databases::class), new Reference(FailureTransports::class), false])
			->addTag('kernel.event_listener', ['event' => WorkerStartedEvent::class, 'method' => 'onStart']);
	}

	/**
	 * Adds the fence table to the schema, and makes workers check for it. An application that only uses Symfony's own
	 * locks must not notice the default, so AuditPass calls this once it has seen a use of the table.
	 */
	public static function requireTable(ContainerBuilder $container): void
	{
		if ($container->hasParameter(self::APPLIES) && $container->hasDefinition(Databases::class)) {
			$container->getDefinition(Databases::class)->replaceArgument(2, true);
		}
		if ($container->hasDefinition(Readiness::class)) {
			$container->getDefinition(Readiness::class)->replaceArgument(2, true);
			if ($container->hasDefinition(Findings::class)) {
				$container->getDefinition(Findings::class)
					->setArgument(4, new Reference(FailureTransports::class));
			}
		}
	}
}
