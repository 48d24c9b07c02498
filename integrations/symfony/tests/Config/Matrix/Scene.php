<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Config\Matrix;

use Closure;
use RedisLock\Client;
use RedisLock\Common\Console\ClientSettings;
use RedisLock\Common\Support\Report;
use RedisLock\Pdo\Console\Finding;
use RedisLock\Symfony\Doctor\Audit;
use RedisLock\Symfony\Doctor\CommandWarnings;
use RedisLock\Symfony\Doctor\DoctorOptions;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Bus\Unlocked\Kernel;
use RedisLock\Symfony\Tests\Support\Log;
use RedisLock\Symfony\Tests\Support\Redis;
use ReflectionProperty;
use SessionHandlerInterface;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Event\ConsoleCommandEvent;
use Symfony\Component\Console\Input\ArrayInput;
use Symfony\Component\Console\Output\NullOutput;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\ContainerInterface;
use Symfony\Component\DependencyInjection\Definition;
use Symfony\Component\HttpFoundation\Session\Storage\Handler\NullSessionHandler;
use Symfony\Component\Lock\SharedLockInterface;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Worker;
use Symfony\Component\Semaphore\SemaphoreFactory;
use Throwable;

require_once __DIR__ . '/fixtures.php';

/** An application that has just started. Rows with the same configuration share its compiled container. */
final class Scene
{
	/** @var array<string, Kernel> */
	private static array $kernels = [];

	public readonly ContainerInterface $services;

	/** Why the last message of a worker has failed, or was requeued although its lock was free. */
	public ?Throwable $failure = null;

	/** @param array<string, mixed> $config "redislock", "framework", "services", "aliases" and "parameters" */
	public function __construct(array $config)
	{
		$kernel = self::$kernels[serialize($config)] ??= self::start($config)->get('kernel');
		$kernel->reboot(null);
		$this->services = $kernel->getContainer();
	}

	/** As if this were a new process. */
	public static function forgetReports(): void
	{
		(new ReflectionProperty(Report::class, 'made'))->setValue(null, []);
	}

	public static function url(): string
	{
		return str_replace('redislock+', '', Redis::shared()->dsn);
	}

	/** Another process holds the lock. */
	public static function hold(string $name): void
	{
		(new Client(self::url(), ''))->lock($name, 600.0, false)->acquire();
	}

	/** The seconds that a key has left, rounded up to tens, or 0. */
	public static function ttl(string $key): int
	{
		return (int) ceil(max(0, (int) Redis::shared()->command('PTTL', $key)) / 10_000) * 10;
	}

	/** Acquires a lock of the default resource of framework.lock. */
	public function lock(?float $ttl = 60.0, string $name = 'a'): SharedLockInterface
	{
		$lock = $this->services->get('locks')->createLock($name, $ttl, false);
		$lock->acquire();
		return $lock;
	}

	/** A setting of the client that has taken that lock. */
	public function clientSetting(string $name): string
	{
		$lock = $this->lock();
		$client = (fn () => (fn () => $this->client($lock->key()))->call($this->store))->call($lock);
		return ClientSettings::of($client)[$name];
	}

	public function semaphore(): bool
	{
		$factory = new SemaphoreFactory($this->services->get('semaphores'));
		return $factory->createSemaphore('a', 1, autoRelease: false)->acquire();
	}

	public function session(): SessionHandlerInterface
	{
		$handler = $this->services->get('sessions');
		$handler->open('', 'name');
		$handler->read('visitor');
		return $handler;
	}

	/**
	 * @param LockStamp|list<LockStamp>|null $stamp
	 * @param Closure|null $work what the handler does
	 */
	public function handle(
		Job $job,
		LockStamp|array|null $stamp = null,
		?Closure $work = null,
		bool $inWorker = true,
	): void {
		$job->work = $work;
		$envelope = new Envelope($job, is_array($stamp) ? $stamp : array_filter([$stamp]));
		if (!$inWorker) {
			$this->services->get('bus')->dispatch($envelope);
			return;
		}
		$this->services->get('queue')->send($envelope);
		$events = $this->services->get('event_dispatcher');
		$events->addListener(WorkerRunningEvent::class, static fn ($event) => $event->getWorker()->stop());
		$events->addListener(WorkerMessageFailedEvent::class, fn ($event) => $this->failure = $event->getThrowable());
		(new Worker(['queue' => $this->services->get('queue')], $this->services->get('bus'), $events))->run();
		$this->failure ??= $this->services->get('logger')->first('so it is requeued')['context']['exception'] ?? null;
	}

	/** @return list<Envelope> those that a worker has sent back */
	public function requeued(): array
	{
		return array_slice($this->services->get('queue')->getSent(), 1);
	}

	public function command(string|Command $command): void
	{
		$command = is_string($command) ? new Command($command) : $command;
		$event = new ConsoleCommandEvent($command, new ArrayInput([]), new NullOutput());
		$this->services->get('event_dispatcher')->dispatch($event, 'console.command');
	}

	/** @return list<string> the reports in the log */
	public function logged(): array
	{
		$lines = array_column($this->services->get('logger')->lines, 'message');
		return array_values(preg_grep('/^redislock: /', $lines));
	}

	/** @return list<string> */
	public function findings(): array
	{
		$line = static fn (Finding $one): string => "$one->id $one->severity $one->what $one->remedy";
		return array_map($line, $this->services->get('audit')->findings());
	}

	private static function start(array $config): ContainerInterface
	{
		$fill = static function (mixed $value) use (&$fill): mixed {
			return match (true) {
				$value instanceof Definition => (clone $value)->setArguments($fill($value->getArguments())),
				is_array($value) => array_map($fill, $value),
				is_string($value) => strtr($value, [
					'{dsn}' => Redis::shared()->dsn,
					'{url}' => self::url(),
					'{socket}' => substr(self::url(), strlen('unix://')),
					'{symfony}' => Redis::shared()->symfonyDsn(),
				]),
				default => $value,
			};
		};
		return Kernel::start(static fn (ContainerBuilder $container) => self::configure($container, $fill($config)));
	}

	private static function configure(ContainerBuilder $container, array $config): void
	{
		$container->loadFromExtension('redislock', $config['redislock'] ?? []);
		$container->loadFromExtension('framework', ($config['framework'] ?? []) + ['lock' => 'redislock']);
		$container->register('logger', Log::class)->setPublic(true);
		$container->register('handler', Handler::class)->addTag('messenger.message_handler');
		$container->getParameterBag()->add($config['parameters'] ?? []);
		$container->addDefinitions($config['services'] ?? []);
		$aliases = [
			'locks' => 'lock.factory',
			'bus' => 'messenger.default_bus',
			'queue' => 'messenger.transport.queue',
			'audit' => Audit::class,
			'warnings' => CommandWarnings::class,
			'doctor' => DoctorOptions::class,
		];
		if (isset($config['redislock']['session'])) {
			$container->register('session.handler', NullSessionHandler::class);
			$aliases['sessions'] = 'session.handler';
		}
		foreach ($aliases + ($config['aliases'] ?? []) as $alias => $id) {
			$container->setAlias($alias, $id)->setPublic(true);
		}
	}
}
