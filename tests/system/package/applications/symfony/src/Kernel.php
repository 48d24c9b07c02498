<?php

namespace App;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;

final class Kernel extends \Symfony\Component\HttpKernel\Kernel
{
	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function (ContainerBuilder $container): void {
			// The handler checks its fencing token itself.
			$container->loadFromExtension('redislock', ['dsn' => '%env(REDISLOCK_DSN)%', 'fence_writes' => false]);
			$container->loadFromExtension('doctrine', [
				'dbal' => ['driver' => 'pdo_sqlite', 'path' => '%env(DB_DATABASE)%'],
			]);
			$container->loadFromExtension('framework', ['secret' => 'test', 'lock' => 'redislock', 'messenger' => [
				'transports' => ['async' => 'doctrine://default'],
				'routing' => [FencedMessage::class => 'async'],
			]]);
			$container->autowire(Handler::class)->addTag('messenger.message_handler');
		});
	}
}
