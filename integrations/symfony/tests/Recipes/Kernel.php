<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Recipes;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Log;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Yaml\Yaml;

/** An application in strict mode, which routes its mail as docs/recipes/web-requests.md says. */
final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		return (string) getenv('APP_FOLDER');
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$page = file_get_contents(__DIR__ . '/../../../../docs/recipes/web-requests.md');
		preg_match('/^```yaml\n(.*?)^```/ms', $page, $block);
		$container->extension('framework', Yaml::parse($block[1])['framework'] + [
			'secret' => 'test',
			'http_method_override' => false,
			'handle_all_throwables' => true,
			'php_errors' => ['log' => true],
			'scheduler' => false,
			'mailer' => ['dsn' => 'null://null'],
		]);
		$container->extension('doctrine', [
			'dbal' => ['url' => '%env(DATABASE_URL)%'],
			'orm' => ['mappings' => ['App' => ['dir' => __DIR__ . '/Entity', 'prefix' => __NAMESPACE__ . '\Entity']]],
		]);
		$container->extension('redislock', ['dsn' => '%env(REDISLOCK_DSN)%']);
		$container->services()->set('logger', Log::class)->set(Recipes::class)->autowire()->public();
	}
}
