<?php

// messenger:consume, which sends each job of the test to its own transport. The locks have the quick start's settings.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Doctrine\DBAL\Connection;
use Psr\Log\NullLogger;
use RedisLock\Client;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Event;
use Symfony\Component\Messenger\MessageBusInterface;

require getenv('TEST_SYMFONY_VENDOR') . '/autoload.php';

final class Message
{
	public function __construct(public array $job)
	{
	}
}

final class Handler
{
	private array|string $result;

	public function __construct(
		private readonly Client $client,
		private readonly Connection $database,
		private readonly MessageBusInterface $bus,
	) {
	}

	#[AsMessageHandler]
	public function handle(Message $message): void
	{
		$this->database->insert('done', ['name' => $message->job['name']]);
		$this->result = perform($this->client, $message->job);
	}

	#[AsEventListener]
	public function failed(Event\WorkerMessageFailedEvent $event): void
	{
		$this->result = describe($event->getThrowable());
	}

	#[AsEventListener(priority: -4096)]
	public function started(Event\WorkerStartedEvent $event): void
	{
		array_map($this->database->executeStatement(...), [...Schema::sql('sqlite'), 'CREATE TABLE done (name)']);
		$this->dispatchNext();
	}

	#[AsEventListener(priority: -4096)]
	public function finished(Event\WorkerRunningEvent $event): void
	{
		tell(answer($this->result));
		// Forget a message that has gone back to its queue, because the test does not wait for it.
		$this->database->executeStatement('DELETE FROM messenger_messages');
		$this->dispatchNext();
	}

	private function dispatchNext(): void
	{
		$this->result = 'the message has not been handled';
		$job = hear();
		$this->bus->dispatch(new Message($job), [new LockStamp($job['name'], wait: $job['wait'])]);
	}
}

final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		return getenv('TEST_WORK');
	}

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$container->extension('framework', [
			'secret' => 'test',
			'scheduler' => false,
			'lock' => 'redislock',
			'messenger' => [
				'routing' => [Message::class => 'async'],
				'transports' => ['async' => 'doctrine://default'],
			],
		]);
		$container->extension('doctrine', ['dbal' => ['url' => 'sqlite:///:memory:']]);
		$container->extension('redislock', [
			'dsn' => $GLOBALS['argument']['dsn'],
			'prefix' => $GLOBALS['argument']['prefix'],
			'fence_writes' => true,
			'messenger' => ['grace' => null, 'wake' => true],
		]);
		$container->services()->set('logger', NullLogger::class);
		$container->services()->set(Handler::class)->autowire()->autoconfigure();
	}
}

(new Application(new Kernel('prod', false)))->run(new StringInput('messenger:consume async --sleep=0 --quiet'));
