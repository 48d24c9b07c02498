<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Doctrine\DBAL\Connection;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Fence\App\Hook;
use RedisLock\Symfony\Tests\Support\Folder;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Stamp\StampInterface;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Messenger\Transport\Serialization\Serializer;
use Symfony\Component\Messenger\Worker;

/** One process of an application whose delays outlast every test, so a requeued message runs only if it is woken. */
final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public readonly Probe $probe;
	public readonly Connection $db;

	/**
	 * @param array<string, mixed> $settings of redislock.messenger
	 * @param list<string> $middleware of the bus, which may list the Hook "hook"
	 */
	public function __construct(private readonly array $settings, private readonly array $middleware = [])
	{
		parent::__construct('wake' . md5(serialize([$settings, $middleware])), false);
		$this->boot();
		$this->probe = $this->service('logger');
		$this->db = $this->service('doctrine')->getConnection();
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		static $folder = null;
		return $folder ??= Folder::make('wake');
	}

	public function service(string $id): object
	{
		return $this->getContainer()->get('test.service_container')->get($id);
	}

	public function send(string $label, string $to = 'php', StampInterface ...$stamps): void
	{
		$this->service('messenger.default_bus')
			->dispatch(new Task($label), [new TransportNamesStamp($to), ...$stamps ?: [new LockStamp('a')]]);
	}

	/** @return int how many messages a worker has received before it was idle or reached the limit */
	public function consume(string $from = 'php', int $limit = 100): int
	{
		$received = 0;
		$stop = function (WorkerRunningEvent $event) use (&$received, $from, $limit): void {
			// Between messages, messenger:consume resets the services too. That would empty an in-memory transport.
			if ($from !== 'memory') {
				$this->service('services_resetter')->reset();
			}
			if ($event->isWorkerIdle() || ++$received === $limit) {
				$event->getWorker()->stop();
			}
		};
		$events = $this->service('event_dispatcher');
		$events->addListener(WorkerRunningEvent::class, $stop);
		$transports = [$from => $this->service("messenger.transport.$from")];
		(new Worker($transports, $this->service('messenger.default_bus'), $events))->run(['sleep' => 0]);
		$events->removeListener(WorkerRunningEvent::class, $stop);
		return $received;
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$polling = [
			'options' => ['use_notify' => false, 'table_name' => 'tasks'],
			'retry_strategy' => ['delay' => 500_000],
		];
		$container->extension('framework', [
			'secret' => 'test',
			'test' => true,
			'http_method_override' => false,
			'handle_all_throwables' => true,
			'php_errors' => ['log' => true],
			'scheduler' => false,
			'messenger' => ['transports' => [
				'sync' => 'sync://',
				'memory' => 'in-memory://',
				'php' => ['dsn' => 'doctrine://default'] + $polling,
				'json' => ['dsn' => '%env(WAKE_TRANSPORT_DSN)%', 'serializer' => 'json'] + $polling,
				// Since Messenger 8.1, consume() would otherwise wait for a minute whenever the queue is empty.
				'listening' => 'doctrine://default?table_name=tasks&queue_name=listening&check_delayed_interval=900000'
					. '&get_notify_timeout=0',
				'defaults' => 'doctrine://default?table_name=tasks&queue_name=defaults',
				'hasty' => 'doctrine://default?table_name=tasks&queue_name=hasty&check_delayed_interval=200',
				'unused' => 'doctrine://default?table_name=not_created_yet',
			]],
		]);
		if ($this->middleware !== []) {
			$buses = ['bus' => ['middleware' => $this->middleware]];
			$container->extension('framework', ['messenger' => ['buses' => $buses]]);
			$container->services()->set('hook', Hook::class);
		}
		$container->parameters()->set('env(WAKE_TRANSPORT_DSN)', 'doctrine://default?queue_name=json');
		$container->extension('doctrine', ['dbal' => ['url' => '%env(DATABASE_URL)%', 'logging' => true]]);
		$container->extension('redislock', [
			'dsn' => '%env(REDISLOCK_DSN)%',
			'timeout' => 20,
			'fence_writes' => false,
			'fence_connections' => ['default'],
			'messenger' => $this->settings + ['min_delay' => 600, 'max_delay' => 600, 'limit' => 1, 'ttl' => 120],
		]);
		$container->services()->set('logger', Probe::class)->tag('messenger.message_handler');
		$container->services()->set('json', Serializer::class)->factory([Serializer::class, 'create']);
	}
}
