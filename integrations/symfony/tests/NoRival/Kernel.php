<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use Closure;
use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Psr\Log\NullLogger;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Support\Folder;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;

/** An application with the bundle's default settings or without the bundle. */
final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	private readonly string $folder;

	/**
	 * @param array<string, mixed> $connection Doctrine's settings
	 * @param (Closure(ContainerConfigurator): void)|null $extend adds settings and services
	 */
	public function __construct(
		private readonly bool $hasBundle,
		private readonly array $connection,
		private readonly string $socket,
		string $environment = 'prod',
		private readonly ?Closure $extend = null,
	) {
		$this->folder = Folder::make('no-rival');
		parent::__construct($environment, $environment !== 'prod');
	}

	public function registerBundles(): iterable
	{
		yield from [new FrameworkBundle(), new DoctrineBundle()];
		if ($this->hasBundle) {
			yield new RedisLockSymfonyBundle();
		}
	}

	public function getProjectDir(): string
	{
		return $this->folder;
	}

	/** One process boots several of these kernels in the same environment. */
	protected function getContainerClass(): string
	{
		return 'NoRival' . md5($this->folder);
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$queue = static fn (string $name): array => [
			'dsn' => "doctrine://default?auto_setup=0&queue_name=$name",
			'options' => ['use_notify' => false],
			'retry_strategy' => ['max_retries' => 1, 'delay' => 0],
		];
		$container->extension('framework', [
			'secret' => 'test',
			'http_method_override' => false,
			'handle_all_throwables' => true,
			'php_errors' => ['log' => true],
			'scheduler' => false,
			'lock' => false,
			'form' => ['csrf_protection' => false],
			'validation' => ['email_validation_mode' => 'html5'],
			'messenger' => [
				'default_bus' => 'plain',
				'buses' => ['plain' => null, 'transactional' => ['middleware' => ['doctrine_transaction']]],
				'failure_transport' => 'failed',
				'transports' => ['jobs' => $queue('jobs'), 'later' => $queue('later'), 'failed' => $queue('failed')],
			],
		]);
		$container->extension('doctrine', [
			'dbal' => $this->connection,
			'orm' => [
				'naming_strategy' => 'doctrine.orm.naming_strategy.underscore',
				'mappings' => ['App' => ['dir' => __DIR__ . '/Entity', 'prefix' => __NAMESPACE__ . '\Entity']],
			],
		]);
		$services = $container->services()->defaults()->autowire()->autoconfigure()->public();
		$services->set('logger', NullLogger::class)->set(Steps::class)->set(Listener::class);
		if ($this->hasBundle) {
			$container->extension('redislock', ['dsn' => "unix://$this->socket"]);
			$services->set(Locks::class, OurLocks::class);
		} else {
			$services->set(Locks::class, SymfonyLocks::class)->arg('$socket', $this->socket);
		}
		$services->alias('buses', 'messenger.routable_message_bus')->public();
		foreach (['jobs', 'later'] as $name) {
			$services->alias($name, "messenger.transport.$name")->public();
		}
		$this->extend?->__invoke($container);
	}
}
