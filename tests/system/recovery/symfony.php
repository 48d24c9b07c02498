<?php

// messenger:consume, which sends each job of the test to its own transport. The locks have the quick start's settings.
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use Closure;
use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Doctrine\DBAL\Connection;
use Doctrine\Persistence\ManagerRegistry;
use Psr\Log\NullLogger;
use RedisLock\Client;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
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
		private readonly ManagerRegistry $doctrine,
		private readonly MessageBusInterface $bus,
	) {
	}

	#[AsMessageHandler]
	public function handle(Message $message, ?MessageLock $lock = null): void
	{
		if (isset($message->job['id'])) {
			$this->result = book(
				$message->job,
				query: $this->database->executeQuery(...),
				write: $this->database->executeStatement(...),
				transaction: $this->database->transactional(...),
				once: fn (string $id, Closure $work) => $lock->once($id, $work),
			);
			return;
		}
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
		if ($GLOBALS['argument']['database'] === null) {
			array_map($this->database->executeStatement(...), [...Schema::sql('sqlite'), 'CREATE TABLE done (name)']);
		}
		$this->dispatchNext();
	}

	#[AsEventListener(priority: -4096)]
	public function finished(Event\WorkerRunningEvent $event): void
	{
		tell(answer($this->result));
		$this->dispatchNext();
	}

	private function dispatchNext(): void
	{
		$job = hear();
		$stamps = has_lock($job) ? [new LockStamp($job['name'], wait: $job['wait'])] : [];
		$sender = $this->doctrine->getConnection(Kernel::sender());
		// Forget a message that has gone back to its queue, because the test does not wait for it. There is no table
		// before the first message.
		attempt(fn () => $sender->executeStatement('DELETE FROM messenger_messages'));
		// The worker must also poll while its database is down.
		$sent = attempt(fn () => $this->bus->dispatch(new Message($job), $stamps));
		$this->result = is_string($sent) ? $sent : 'the message has not been handled';
		if (Kernel::hasQueue()) {
			$sender->close();
		}
	}
}

final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	/** Whether the queue is in the database that has the faults. */
	public static function hasQueue(): bool
	{
		return $GLOBALS['argument']['database']['hasQueue'] ?? false;
	}

	/** The connection that sends messages. It is not that of a database with faults, because a query could repair it. */
	public static function sender(): string
	{
		return $GLOBALS['argument']['database'] === null ? 'default' : 'sender';
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		return getenv('TEST_WORK');
	}

	/** The compiled container holds the worker's settings. */
	public function getCacheDir(): string
	{
		return getenv('TEST_WORK') . '/symfony-' . md5(serialize($GLOBALS['argument']));
	}

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$container->extension('framework', [
			'secret' => 'test',
			'scheduler' => false,
			'lock' => 'redislock',
			'messenger' => [
				'routing' => [Message::class => 'sender'],
				'transports' => [
					'async' => 'doctrine://' . (self::hasQueue() ? 'default?auto_setup=0' : self::sender()),
					'sender' => 'doctrine://' . self::sender(),
				],
			],
		]);
		$container->extension('doctrine', ['dbal' => ['connections' => [
			'default' => self::connection($GLOBALS['argument']['database'], 'app'),
			'sender' => self::connection(self::hasQueue() ? $GLOBALS['argument']['database'] : null, 'root'),
		]]]);
		$container->extension('redislock', [
			'dsn' => $GLOBALS['argument']['dsn'],
			'prefix' => $GLOBALS['argument']['prefix'],
			'fence_writes' => true,
		]);
		$container->services()->set('logger', NullLogger::class);
		$container->services()->set(Handler::class)->autowire()->autoconfigure();
	}

	private static function connection(?array $database, string $user): array
	{
		if ($database === null) {
			return ['url' => 'sqlite:///:memory:'];
		}
		$address = $database['driver'] === 'pgsql' ? 'host' : 'unix_socket';
		return [
			'driver' => "pdo_$database[driver]",
			$address => $database[$address],
			'dbname' => $database['database'],
			'user' => $user,
			// Name a version, as a new application's DATABASE_URL does.
			'server_version' => $database['driver'] === 'pgsql' ? '15' : '10.11.0-MariaDB',
		];
	}
}

(new Application(new Kernel('prod', false)))->run(new StringInput('messenger:consume async --sleep=0 --quiet'));
