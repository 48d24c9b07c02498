<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Bench;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use ReflectionClass;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;

/**
 * An application with default settings, on the servers of the current Shop. In the environment "symfony", it lacks the
 * bundle and uses Symfony's own lock.
 */
final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		yield from [new FrameworkBundle(), new DoctrineBundle()];
		if ($this->environment !== 'symfony') {
			yield new RedisLockSymfonyBundle();
		}
	}

	public function getProjectDir(): string
	{
		return (string) getenv('APP_FOLDER');
	}

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$counter = new ReflectionClass(Counter::class);
		$mapping = ['dir' => dirname((string) $counter->getFileName()), 'prefix' => $counter->getNamespaceName()];
		$container->extension('doctrine', [
			'dbal' => ['url' => '%env(DATABASE_URL)%'],
			'orm' => ['mappings' => ['App' => $mapping]],
		]);
		$services = $container->services()->defaults()->autowire();
		$services->alias('bus', 'messenger.default_bus')->public();
		$handler = $services->set(CountHandler::class);
		if ($this->environment === 'symfony') {
			$dsn = str_replace('redislock+unix:', 'redis:', (string) getenv('REDISLOCK_DSN'));
			$container->extension('framework', ['lock' => $dsn]);
			$handler->tag('messenger.message_handler', ['method' => 'lockAndCount']);
		} else {
			$container->extension('redislock', ['dsn' => '%env(REDISLOCK_DSN)%']);
			$handler->tag('messenger.message_handler', ['method' => 'count']);
		}
	}
}
