<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use Symfony\Component\DependencyInjection\Argument\IteratorArgument;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Messenger\MessageBus;

/**
 * Gives each bus the wrappers that FencedWritesPass has defined for the deduplicating middlewares. A decorator would
 * break a service that injects such a middleware by its class.
 *
 * @internal
 */
final class DeduplicationPass implements CompilerPassInterface
{
	/** The ID of a wrapper is this prefix and the ID of its middleware. */
	public const WRAPPER = '.redislock.once.';

	public function process(ContainerBuilder $container): void
	{
		$wrap = static function (mixed $middleware) use ($container): mixed {
			$id = $middleware instanceof Reference && $container->has("$middleware")
				? array_search($container->findDefinition("$middleware"), $container->getDefinitions(), true)
				: false;
			return $id !== false && $container->has(self::WRAPPER . $id)
				? new Reference(self::WRAPPER . $id)
				: $middleware;
		};
		foreach ($container->getDefinitions() as $bus) {
			$isBus = $bus->hasTag('messenger.bus') || $bus->getClass() === MessageBus::class;
			foreach ($isBus ? $bus->getArguments() : [] as $key => $list) {
				if ($list instanceof IteratorArgument) {
					$list->setValues(array_map($wrap, $list->getValues()));
				} elseif (is_array($list)) {
					$bus->setArgument($key, array_map($wrap, $list));
				}
			}
		}
	}
}
