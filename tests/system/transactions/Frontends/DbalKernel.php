<?php
declare(strict_types=1);

namespace RedisLock\Tests\Transactions\Frontends;

use ArrayObject;
use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Psr\Log\NullLogger;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Once;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;

/** An application with one handler, which calls the closure in its message. */
final class DbalKernel extends Kernel
{
	use MicroKernelTrait;

	public function __construct(private readonly string $folder)
	{
		parent::__construct('test', false);
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		return $this->folder;
	}

	#[AsMessageHandler]
	public function handleMessage(ArrayObject $message, MessageLock $lock): void
	{
		$message['body']($lock);
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$container->extension('framework', [
			'secret' => 'test',
			'http_method_override' => false,
			'scheduler' => false,
			'messenger' => true,
		]);
		$container->extension('doctrine', ['dbal' => ['driver_class' => DbalDriver::class, 'charset' => 'utf8']]);
		$container->extension('redislock', ['dsn' => 'in-memory', 'fence_writes' => true]);
		$container->services()
			->set('logger', NullLogger::class)
			->alias('bus', 'messenger.default_bus')->public()
			->alias('once', Once::class)->public();
	}
}
