<?php
declare(strict_types=1);

// A Symfony application on the servers of Fleet.

namespace RedisLock\Tests\Withdrawals\Symfony;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Psr\Log\NullLogger;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Tests\Support\Environment;
use RedisLock\Tests\Withdrawals\Teller;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Messenger\Event;

require getenv('TEST_SYMFONY_VENDOR') . '/autoload.php';
require __DIR__ . '/../Teller.php';

/** Connects the worker's events with Teller. A subclass has the method dispatch(), for Teller::ready(). */
abstract class Listener
{
	#[AsEventListener(Event\WorkerStartedEvent::class, priority: -4096)]
	#[AsEventListener(Event\WorkerRunningEvent::class, priority: -4096)]
	public function ready(): void
	{
		Teller::ready($this->dispatch(...));
	}

	#[AsEventListener]
	public function received(Event\WorkerMessageReceivedEvent $event): void
	{
		echo "attempt\n";
	}

	#[AsEventListener]
	public function failed(Event\WorkerMessageFailedEvent $event): void
	{
		Teller::fail($event->getThrowable()->getPrevious() ?? $event->getThrowable());
		if (!$event->willRetry()) {
			echo "abandoned\n";
		}
	}
}

abstract class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		$ours = $this->environment === 'stock' ? [] : [new RedisLockSymfonyBundle()];
		return [new FrameworkBundle(), new DoctrineBundle(), ...$ours];
	}

	public function getProjectDir(): string
	{
		return getcwd();
	}

	/** Runs messenger:consume. */
	public function consume(): void
	{
		$database = json_decode(getenv('TEST_DATABASE'), true);
		Environment::export([
			'DATABASE_URL' => Shop::urlOf($database),
			'DATABASE_TIMEOUT' => (string) ($database['options'][\PDO::ATTR_TIMEOUT] ?? 60),
			'QUEUE_URL' => Shop::urlOf(json_decode(getenv('TEST_QUEUE'), true)),
			'MESSENGER_TRANSPORT_DSN' => 'doctrine://queue',
			'REDISLOCK_DSN' => 'redislock://127.0.0.1:' . getenv('TEST_LOCK_PORT'),
		]);
		(new Application($this))->run(new StringInput('messenger:consume async --sleep=0.01 --quiet'));
	}

	abstract protected function configureApplication(ContainerConfigurator $container): void;

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$main = ['url' => '%env(DATABASE_URL)%', 'options' => [\PDO::ATTR_TIMEOUT => '%env(int:DATABASE_TIMEOUT)%']];
		$container->extension('framework', [
			'secret' => 'test',
			'http_method_override' => false,
			'scheduler' => false,
			'messenger' => ['transports' => ['async' => ['options' => ['use_notify' => false]]]],
		]);
		$container->extension('doctrine', [
			'dbal' => ['connections' => ['default' => $main, 'queue' => ['url' => '%env(QUEUE_URL)%']]],
		]);
		$container->services()->set('logger', NullLogger::class);
		$this->configureApplication($container);
	}
}
