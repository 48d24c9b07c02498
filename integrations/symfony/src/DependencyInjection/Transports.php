<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;

/**
 * Reads Messenger's transports from their definitions. At run time, they may be decorated, and some connect when they
 * are created.
 *
 * @internal
 */
final class Transports
{
	private const FAILURE_LISTENER = 'messenger.failure.send_failed_message_to_failure_transport_listener';

	/** @return array<string, mixed> their DSNs by name, except those of the failure transports */
	public static function dsns(ContainerBuilder $container): array
	{
		$dsns = [];
		foreach ($container->getDefinitions() as $id => $service) {
			$isTransport = $service->getFactory() == [new Reference('messenger.transport_factory'), 'createTransport'];
			$tag = $service->getTag('messenger.receiver')[0] ?? [];
			if ($isTransport && !($tag['is_failure_transport'] ?? false)) {
				$dsns[$tag['alias'] ?? $id] = $service->getArguments()[0] ?? null;
			}
		}
		return $dsns;
	}

	/** @return array<string, mixed> as dsns(), for the transports that delete a failed message */
	public static function withoutFailureTransport(ContainerBuilder $container): array
	{
		$locator = $container->has(self::FAILURE_LISTENER)
			? $container->findDefinition(self::FAILURE_LISTENER)->getArguments()[0] ?? null
			: null;
		$protected = $locator instanceof Reference ? $container->findDefinition("$locator")->getArgument(0) : [];
		return array_diff_key(self::dsns($container), $protected);
	}
}
