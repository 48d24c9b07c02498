<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Bench\Lists;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Psr\Log\NullLogger;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;

/** Only the environment "ours" has the bundle. */
final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		yield from [new FrameworkBundle(), new DoctrineBundle()];
		if ($this->environment === 'ours') {
			yield new RedisLockSymfonyBundle();
		}
	}

	public function getProjectDir(): string
	{
		return (string) getenv('TEST_WORK');
	}

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$mapping = ['dir' => __DIR__ . '/Entity', 'prefix' => __NAMESPACE__ . '\Entity'];
		$cache = ['type' => 'pool', 'pool' => 'cache.system'];
		$container->extension('doctrine', [
			'dbal' => ['url' => '%env(DATABASE_URL)%'],
			'orm' => ['mappings' => ['App' => $mapping], 'query_cache_driver' => $cache],
		]);
		$services = $container->services()->defaults()->autowire();
		$services->set('logger', NullLogger::class);
		$services->alias('bus', 'messenger.default_bus')->public();
		$services->set(CreditHandler::class)->tag('messenger.message_handler')->public();
		$dsn = 'redis://127.0.0.1:%env(TEST_LOCK_PORT)%';
		$container->extension('framework', ['secret' => 'bench', 'lock' => $dsn]);
		if ($this->environment === 'ours') {
			$container->extension('redislock', ['dsn' => $dsn, 'fence_writes' => true]);
			$services->alias('fenced', Fenced::class)->public();
		}
	}
}
