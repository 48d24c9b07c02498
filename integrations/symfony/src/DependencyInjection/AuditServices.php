<?php

declare(strict_types=1);

namespace RedisLock\Symfony\DependencyInjection;

use Psr\Log\LoggerInterface;
use RedisLock\Client;
use RedisLock\Symfony\Config\LoggerFactory;
use RedisLock\Symfony\Config\Settings;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Doctor\Audit;
use RedisLock\Symfony\Doctor\CheckedClient;
use RedisLock\Symfony\Doctor\CommandWarnings;
use RedisLock\Symfony\Doctor\DoctorOptions;
use RedisLock\Symfony\Doctor\Resources;
use RedisLock\Symfony\Doctor\ServerCheck;
use RedisLock\Symfony\Doctor\UnlockedMessageListener;
use RedisLock\Symfony\Requirements\Requirements;
use Symfony\Component\DependencyInjection\Argument\ServiceClosureArgument;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;

/**
 * Registers the services that check the configuration at run time. The checks report to a lazy logger. The bundle's
 * other services get their client through self::CLIENT, so that the checks start with the first lock.
 *
 * @internal
 */
final class AuditServices
{
	/** The ID under which a service that is about to take a lock gets the Client. See CheckedClient. */
	public const CLIENT = '.redislock.client';

	/**
	 * The ID of a lazy logger, for services that any command may create. It is lazy because the real logger may need an
	 * environment variable that is missing during a build.
	 */
	public const LOGGER = '.redislock.lazy_logger';

	/** @param array<string, mixed> $config the bundle's configuration, in which each duration is a service argument */
	public static function load(array $config, ContainerBuilder $container): void
	{
		$container->setDefinition(Settings::class, Settings::define($container, 'setting', self::flatten($config)));
		$container->register(Wiring::class, Wiring::class);
		$container->register(Resources::class, Resources::class)->addArgument(new Reference(Settings::class));
		$container->register(self::LOGGER, LoggerInterface::class)->setLazy(true)
			->setFactory([LoggerFactory::class, 'create'])
			->addArgument(new Reference('logger', ContainerBuilder::NULL_ON_INVALID_REFERENCE))
			->addTag('monolog.logger', ['channel' => 'redislock']);

		$client = new ServiceClosureArgument(new Reference(Client::class));
		$arguments = [
			'$settings' => new Reference(Settings::class),
			'$wiring' => new Reference(Wiring::class),
			'$client' => $client,
		];
		$container->register(DoctorOptions::class, DoctorOptions::class)->setArguments($arguments);
		$container->register(Audit::class, Audit::class)->setArguments($arguments)
			->setArgument('$requirements', $container->has(Requirements::class)
				? new ServiceClosureArgument(new Reference(Requirements::class))
				: null);

		$reporting = ['$audit' => new Reference(Audit::class), '$logger' => new Reference(self::LOGGER)];
		$container->register(CommandWarnings::class, CommandWarnings::class)->setArguments($reporting)
			->addTag('kernel.event_listener', ['event' => 'console.command', 'method' => 'onCommand']);
		$container->register(ServerCheck::class, ServerCheck::class)->setArguments($arguments)
			->addTag('kernel.event_listener', ['event' => WorkerStartedEvent::class, 'method' => 'onWorkerStart']);
		if (!$config['messenger']['enabled']) {
			$listener = ['event' => WorkerMessageReceivedEvent::class, 'method' => 'onMessage'];
			$container->register(UnlockedMessageListener::class, UnlockedMessageListener::class)
				->setArguments(['$wiring' => new Reference(Wiring::class), '$logger' => new Reference(self::LOGGER)])
				->addTag('kernel.event_listener', $listener);
		}
		$container->register(CheckedClient::class, CheckedClient::class)
			->setArguments(['$client' => $client, ...$reporting]);
		// Do not share this service, because the application's own Client service may not be shared either.
		$container->register(self::CLIENT, Client::class)->setShared(false)
			->setFactory([new Reference(CheckedClient::class), 'get']);
	}

	/**
	 * @param array<string, mixed> $config
	 * @return array<string, mixed> by names such as "messenger.ttl"
	 */
	private static function flatten(array $config): array
	{
		$values = $config;
		foreach (['migrate_from', 'messenger', 'session'] as $group) {
			unset($values[$group]);
			foreach ($config[$group] as $name => $value) {
				$values["$group.$name"] = $value;
			}
			// A string in place of a boolean is the placeholder of an environment variable.
			if (is_string($config[$group]['enabled'] ?? null)) {
				$values["$group.enabled.variable"] = $config[$group]['enabled'];
			}
		}
		return $values;
	}
}
