<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Stop;

use Closure;
use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Psr\Log\NullLogger;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\Compiler\CompilerPassInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Stamp\StampInterface;
use Symfony\Component\Messenger\Worker;

/** An application whose worker runs in the test's process, as with --no-reset. */
final class Kernel extends BaseKernel implements CompilerPassInterface
{
	private readonly string $folder;

	/**
	 * @param array<string, array<string, mixed>|null> $config by bundle; null for redislock leaves that bundle out
	 * @param list<string> $public the services for get()
	 * @param (Closure(ContainerBuilder): mixed)|null $services
	 */
	public function __construct(
		private readonly array $config,
		private readonly array $public = [],
		private readonly ?Closure $services = null,
	) {
		$this->folder = Folder::make('stop');
		parent::__construct(uniqid('prod'), false);
		$this->boot();
		$this->get('event_dispatcher')->addListener(
			WorkerRunningEvent::class,
			static fn (WorkerRunningEvent $event) => $event->isWorkerIdle() && $event->getWorker()->stop(),
		);
	}

	public function get(string $id): object
	{
		return $this->getContainer()->get($id);
	}

	public function queue(Closure $work, StampInterface ...$stamps): void
	{
		$this->get('messenger.default_bus')->dispatch(new Task($work), $stamps);
	}

	/** Until the queue is empty, or the worker retires. */
	public function work(): void
	{
		$queues = ['tasks' => $this->get('messenger.transport.tasks')];
		(new Worker($queues, $this->get('messenger.default_bus'), $this->get('event_dispatcher')))->run(['sleep' => 0]);
	}

	public function getProjectDir(): string
	{
		return $this->folder;
	}

	public function registerBundles(): iterable
	{
		yield new FrameworkBundle();
		if (isset($this->config['doctrine'])) {
			yield new DoctrineBundle();
		}
		if (isset($this->config['redislock'])) {
			yield new RedisLockSymfonyBundle();
		}
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function (ContainerBuilder $container): void {
			$tasks = ['dsn' => 'in-memory://', 'retry_strategy' => ['max_retries' => 1, 'delay' => 0]];
			$container->loadFromExtension('framework', [
				'secret' => 'test',
				'http_method_override' => false,
				'handle_all_throwables' => true,
				'php_errors' => ['log' => true],
				'scheduler' => false,
				'messenger' => ['transports' => ['tasks' => $tasks], 'routing' => [Task::class => 'tasks']],
			]);
			foreach (array_filter($this->config, is_array(...)) as $bundle => $values) {
				$redis = $bundle === 'redislock' ? ['dsn' => Redis::shared()->dsn, 'timeout' => 30.0] : [];
				$container->loadFromExtension($bundle, $values + $redis);
			}
			$container->register('logger', NullLogger::class);
			$container->register('handler', Task::class)
				->setFactory([Task::class, 'handler'])
				->addTag('messenger.message_handler', ['handles' => Task::class, 'method' => 'handle']);
			if ($this->services) {
				($this->services)($container);
			}
		});
	}

	public function process(ContainerBuilder $container): void
	{
		foreach (['messenger.transport.tasks', ...$this->public] as $id) {
			($container->hasAlias($id) ? $container->getAlias($id) : $container->getDefinition($id))->setPublic(true);
		}
	}
}
