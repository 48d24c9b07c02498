<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use RedisLock\Client;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Doctor\SettingsCheck;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\Locks\ClientPerKey;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Messenger\LockMiddleware;
use RedisLock\Symfony\Requirements\Requirements;
use Symfony\Component\DependencyInjection\Argument\ServiceClosureArgument;
use Symfony\Component\DependencyInjection\Compiler\AnalyzeServiceReferencesPass;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\DependencyInjection\Reference;

/**
 * Records in Wiring how the application uses the bundle. It runs after autowiring, which shows the services in use.
 *
 * @internal
 */
final class WiringPass implements CompilerPassInterface
{
	public function process(ContainerBuilder $container): void
	{
		if (!$container->hasDefinition(Wiring::class)) {
			return;
		}
		(new AnalyzeServiceReferencesPass())->process($container);
		$stores = self::stores($container);
		$ownUsers = [StoreFactory::class, SettingsCheck::class, ...array_keys($stores)];
		$client = new ClientService($container);
		/** @var list<string> $handled */
		$handled = $container->getParameter(HandlersPass::HANDLED);
		$classes = ApplicationServices::classes($container);
		$messages = LockedMessages::classes($handled, array_column($classes, 'name'));
		$hasLockedMessages = $container->has(MiddlewarePass::MIDDLEWARE)
			&& ($messages !== [] || LockedMessages::mayHaveStamp($classes));
		$isMiddleware = static fn (Definition $service): bool => $service->getClass() === LockMiddleware::class;
		// Write the names without "$", because Symfony has already resolved "$name" keys by now. It passes plain names
		// on as PHP's named arguments.
		$container->getDefinition(Wiring::class)->setArguments([
			'resources' => Settings::define($container, 'resource', array_values($stores)),
			'hasOwnClient' => $client->isReplaced(),
			'clientMayChange' => $client->mayChange(),
			'usesStore' => ApplicationServices::isUsed($container, LockStore::class, $ownUsers)
				|| ApplicationServices::isUsed($container, LockFactory::class, $ownUsers),
			'usesSemaphores' => ApplicationServices::isUsed($container, 'redislock.semaphore_store'),
			'locksMessages' => $container->has(Requirements::class)
				|| array_filter($container->getDefinitions(), $isMiddleware) !== [],
			'messages' => $messages,
			'takesLocks' => $hasLockedMessages || ApplicationServices::isUsed($container, Fenced::class),
			'isDebug' => $container->hasParameter('kernel.debug') && $container->getParameter('kernel.debug'),
			'clientOmits' => $client->omittedArguments(),
		]);
	}

	/** @return array<string, string> each resource of framework.lock (a DSN, "redislock" or a class), by store ID */
	private static function stores(ContainerBuilder $container): array
	{
		$stores = [];
		foreach ($container->getDefinitions() as $id => $service) {
			// Recognize a store by the factory that LockStorePass has given it, because a decorated store loses its
			// tag.
			if ($service->getFactory() != [new Reference(StoreFactory::class), 'createStore']) {
				continue;
			}
			$named = $service->getArguments()[0] ?? null;
			$named = $named instanceof ServiceClosureArgument ? $named->getValues()[0] : $named;
			if ($named instanceof Reference && $container->has("$named")) {
				$named = match ("$named") {
					LockStore::class => 'redislock',
					Client::class, ClientPerKey::class => Client::class,
					default => $container->findDefinition("$named")->getClass(),
				};
			}
			$stores[$id] = is_string($named) ? $named : '';
		}
		return $stores;
	}
}
