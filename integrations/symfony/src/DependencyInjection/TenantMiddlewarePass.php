<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Symfony\Bus\GatedStackMiddleware;
use RedisLock\Symfony\Bus\HandlerMiddleware;
use RedisLock\Symfony\Handling\LockGate;
use RedisLock\Symfony\Locks\ClientPerKey;
use RedisLock\Symfony\Locks\TenantMiddleware;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;

/**
 * Adds a TenantMiddleware after each of the application's middlewares, because any of them may switch to a tenant. This
 * is only done if the Client service can differ between tenants.
 *
 * @internal
 */
final class TenantMiddlewarePass implements CompilerPassInterface
{
	private const OURS = [
		MiddlewarePass::MIDDLEWARE, GatedStackMiddleware::class, LockGate::class, HandlerMiddleware::class,
	];

	public function process(ContainerBuilder $container): void
	{
		$mayDeduplicate = $container->has(ClientPerKey::class) && class_exists(DeduplicateStamp::class);
		if (!$mayDeduplicate || !(new ClientService($container))->mayChange()) {
			return;
		}
		$count = 0;
		foreach (array_keys($container->findTaggedServiceIds('messenger.bus')) as $bus) {
			if (!$container->hasParameter("$bus.middleware")) {
				continue;
			}
			$middlewares = [];
			foreach ((array) $container->getParameter("$bus.middleware") as $middleware) {
				$middlewares[] = $middleware;
				if (self::isApplications($container, $middleware['id'])) {
					$middlewares[] = ['id' => self::register($container, $count++)];
				}
			}
			$container->setParameter("$bus.middleware", $middlewares);
		}
	}

	private static function isApplications(ContainerBuilder $container, string $id): bool
	{
		$service = $container->has("messenger.middleware.$id") ? "messenger.middleware.$id" : $id;
		$class = $container->has($service) ? $container->findDefinition($service)->getClass() : null;
		return !str_starts_with((string) $class, 'Symfony\\') && !in_array($id, self::OURS, true);
	}

	/** Registers a separate service for each position on a bus, because Messenger drops the repeats of a service. */
	private static function register(ContainerBuilder $container, int $number): string
	{
		$id = ".redislock.tenant_middleware.$number";
		$middleware = $container->register($id, TenantMiddleware::class)
			->addArgument(new Reference(ClientPerKey::class));
		if ($number === 0) {
			$listener = ['event' => WorkerMessageReceivedEvent::class, 'method' => 'onReceived'];
			$middleware->addTag('kernel.event_listener', $listener);
		}
		return $id;
	}
}
