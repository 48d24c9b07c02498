<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus\Unlocked;

use Closure;
use Psr\Log\NullLogger;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\ContainerInterface;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;

final class Kernel extends BaseKernel
{
	private string $folder;
	private Closure $configure;

	/** @param Closure(ContainerBuilder): void $configure */
	public static function start(Closure $configure): ContainerInterface
	{
		$kernel = new self('unlocked' . bin2hex(random_bytes(4)), false);
		[$kernel->folder, $kernel->configure] = [Folder::make('unlocked'), $configure];
		$kernel->boot();
		return $kernel->getContainer();
	}

	public function getProjectDir(): string
	{
		return $this->folder;
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new RedisLockSymfonyBundle()];
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function (ContainerBuilder $container): void {
			$container->loadFromExtension('framework', [
				'secret' => 'test',
				'http_method_override' => false,
				'handle_all_throwables' => true,
				'php_errors' => ['log' => true],
				'semaphore' => false,
				'messenger' => ['transports' => ['queue' => 'in-memory://', 'now' => 'sync://']],
			]);
			$container->loadFromExtension('redislock', ['dsn' => Redis::shared()->dsn, 'prefix' => '']);
			$container->register('logger', NullLogger::class);
			($this->configure)($container);
		});
	}
}
