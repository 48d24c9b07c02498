<?php

/* A Symfony application whose prefix is its name, unless its own Client service chooses that of a tenant. */

declare(strict_types=1);

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use RedisLock\Client;
use RedisLock\Symfony\Fenced;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Kernel;

require __DIR__ . '/../applications.inc';
require __DIR__ . '/work.inc';

final class ShopKernel extends Kernel
{
	public static function client(): Client
	{
		return new Client($_ENV['SHOP_DSN'], "tenant-$_ENV[SHOP_TENANT]:");
	}

	/** The servers of one version share their compiled container. */
	public function getProjectDir(): string
	{
		return getenv('TEST_WORK') . '/shop-' . md5(getenv('TEST_TREE'));
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), symfony_bundle()];
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function (ContainerBuilder $container): void {
			$container->loadFromExtension('framework', ['secret' => 'test', 'messenger' => []]);
			$container->loadFromExtension('doctrine', ['dbal' => ['url' => '%env(SHOP_DATABASE)%']]);
			$container->loadFromExtension('redislock', ['dsn' => '%env(SHOP_DSN)%', 'prefix' => '%env(SHOP_NAME)%']);
			$container->register('logger', Psr\Log\NullLogger::class);
			$container->setAlias('fenced', Fenced::class)->setPublic(true);
			if ($this->environment === 'tenants') {
				$container->register(Client::class)->setFactory([self::class, 'client'])->setShared(false);
			}
		});
	}
}

function work(string $socket, string $database, string $name, ?string $tenant): string
{
	$_ENV['SHOP_DSN'] = "unix://$socket";
	$_ENV['SHOP_DATABASE'] = "sqlite:///$database";
	$_ENV['SHOP_NAME'] = "$name:";
	$_ENV['SHOP_TENANT'] = $tenant;
	$kernel = new ShopKernel($tenant === null ? 'prod' : 'tenants', false);
	$kernel->boot();
	$fenced = $kernel->getContainer()->get('fenced');
	$db = $kernel->getContainer()->get('doctrine')->getConnection();
	return withdraw(static fn (Closure $work) => $fenced->run('account', $work), $db->executeStatement(...));
}
