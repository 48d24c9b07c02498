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

use function RedisLock\Tests\Withdrawals\autoload;

require __DIR__ . '/../autoload.php';
require __DIR__ . '/../Teller.php';

autoload(getenv('TEST_SYMFONY_VENDOR'));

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
	public function consume(string $arguments = 'async --sleep=0.01'): void
	{
		$database = json_decode(getenv('TEST_DATABASE'), true);
		// A number is the port of a Redis with a stream.
		$queue = json_decode(getenv('TEST_QUEUE'), true);
		$stream = '/messages/symfony/' . getmypid() . '?delete_after_ack=1&claim_interval=200';
		Environment::export([
			'DATABASE_URL' => Shop::urlOf($database),
			'DATABASE_TIMEOUT' => (string) ($database['options'][\PDO::ATTR_TIMEOUT] ?? 60),
			'QUEUE_URL' => Shop::urlOf(is_int($queue) ? $database : $queue),
			'MESSENGER_TRANSPORT_DSN' => is_int($queue) ? "redis://127.0.0.1:$queue$stream" : 'doctrine://queue',
			'REDISLOCK_DSN' => 'redislock://127.0.0.1:' . getenv('TEST_LOCK_PORT'),
		]);
		(new Application($this))->run(new StringInput("messenger:consume $arguments --quiet"));
	}

	abstract protected function configureApplication(ContainerConfigurator $container): void;

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$main = ['url' => '%env(DATABASE_URL)%', 'options' => [\PDO::ATTR_TIMEOUT => '%env(int:DATABASE_TIMEOUT)%']];
		$container->extension('framework', [
			'secret' => 'test',
			'http_method_override' => false,
			'scheduler' => false,
		]);
		if (!is_numeric(getenv('TEST_QUEUE'))) {
			$transport = ['options' => ['use_notify' => false]];
			$container->extension('framework', ['messenger' => ['transports' => ['async' => $transport]]]);
		}
		$container->extension('doctrine', [
			'dbal' => ['connections' => ['default' => $main, 'queue' => ['url' => '%env(QUEUE_URL)%']]],
		]);
		$container->services()->set('logger', NullLogger::class);
		$this->configureApplication($container);
	}
}
