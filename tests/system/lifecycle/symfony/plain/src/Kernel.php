<?php

declare(strict_types=1);

namespace App;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;

/** It has the bundle and its configuration whenever the package is installed. */
final class Kernel extends \Symfony\Component\HttpKernel\Kernel
{
	public function registerBundles(): iterable
	{
		yield new FrameworkBundle();
		yield new DoctrineBundle();
		if (class_exists(RedisLockSymfonyBundle::class)) {
			yield new RedisLockSymfonyBundle();
		}
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function (ContainerBuilder $container): void {
			$container->loadFromExtension('doctrine', ['dbal' => ['driver' => 'pdo_pgsql', 'host' => '%env(PGHOST)%',
				'dbname' => '%env(PGDATABASE)%', 'user' => '%env(PGUSER)%', 'server_version' => '15']]);
			$container->loadFromExtension('framework', ['secret' => 'test', 'messenger' => [
				'failure_transport' => 'failed',
				'transports' => [
					'async' => ['dsn' => 'doctrine://default', 'options' => ['use_notify' => false]],
					'failed' => ['dsn' => 'doctrine://default?queue_name=failed', 'options' => ['use_notify' => false]],
				],
				'routing' => [Work::class => 'async'],
			]]);
			$container->autowire(Handler::class)->addTag('messenger.message_handler');
			if ($container->hasExtension('redislock')) {
				$container->loadFromExtension('redislock', [
					'dsn' => '%env(REDISLOCK_DSN)%',
					'prefix' => 'app:',
					'fence_connections' => ['default'],
					'messenger' => ['grace' => null, 'wake' => true],
				]);
			}
		});
	}
}
