<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\App;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Bundle\MonologBundle\MonologBundle;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Semaphore\SemaphoreFactory;

/**
 * The application that the tests' workers run: a queue in PostgreSQL, locks in Redis, a log in JSON lines. Its settings
 * come from the environment, because the workers are processes of their own:
 *
 *   APP_FOLDER    a folder for the cache and the log
 *   APP_SETTINGS  JSON: what stands for "redislock", "lock" and "semaphore", the retry_delay in milliseconds, the serializer
 *                 of messages, a file with "services", false for "messenger", and the options of the "transport", which
 *                 looks for messages all the time without. "libraries" adds the services of LostLockTest
 */
final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function __construct()
	{
		parent::__construct('test', (bool) getenv('APP_DEBUG'));
	}

	public function registerBundles(): iterable
	{
		yield new FrameworkBundle();
		yield new DoctrineBundle();
		yield new MonologBundle();
		yield new RedisLockSymfonyBundle();
	}

	public function getProjectDir(): string
	{
		return (string) getenv('APP_FOLDER');
	}

	public function getCacheDir(): string
	{
		return $this->getProjectDir() . '/cache-' . md5((string) getenv('APP_SETTINGS'));
	}

	public function getLogDir(): string
	{
		return $this->getProjectDir();
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$settings = json_decode((string) getenv('APP_SETTINGS') ?: '{}', true, 16, JSON_THROW_ON_ERROR);
		$transport = [
			'dsn' => 'doctrine://default?' . ($settings['transport'] ?? 'check_delayed_interval=50&get_notify_timeout=50&') . 'queue_name=',
			'retry_strategy' => ['max_retries' => isset($settings['libraries']) ? 0 : 2, 'delay' => $settings['retry_delay'] ?? 200, 'multiplier' => 1],
		];
		$container->extension('framework', [
			'secret' => 'test',
			'http_method_override' => false,
			'handle_all_throwables' => true,
			'php_errors' => ['log' => true],
			'serializer' => true,
			'scheduler' => false,
			'lock' => $settings['lock'] ?? 'redislock',
			'messenger' => ($settings['messenger'] ?? true) === false ? ['enabled' => false] : [
				'serializer' => ['default_serializer' => $settings['serializer'] ?? 'messenger.transport.native_php_serializer'],
				'failure_transport' => 'failed',
				'default_bus' => 'messenger.bus.default',
				'buses' => ['messenger.bus.default' => ['middleware' => [TransactionLike::class]]],
				'transports' => [
					'async' => ['dsn' => $transport['dsn'] . 'async'] + $transport,
					'failed' => ['dsn' => $transport['dsn'] . 'failed'],
					'sync' => 'sync://',
				],
				'routing' => [
					Message\Job::class => 'async',
					Message\KeptJob::class => 'async',
					Message\ShortJob::class => 'async',
					Message\NamedJob::class => 'async',
					Message\PlainJob::class => 'async',
					Message\BatchJob::class => 'async',
					Message\SyncJob::class => 'sync',
				],
			],
		]);
		if (isset($settings['semaphore'])) {
			$container->extension('framework', ['semaphore' => $settings['semaphore']]);
			$container->services()->alias('public_semaphore_factory', SemaphoreFactory::class)->public();
		}
		$container->extension('doctrine', ['dbal' => [
			'driver' => 'pdo_pgsql',
			'host' => '%env(PGHOST)%',
			'dbname' => 'postgres',
			'user' => 'redislock',
			'server_version' => '15',
		]]);
		$container->extension('monolog', ['handlers' => ['file' => [
			'type' => 'stream',
			'path' => '%kernel.logs_dir%/log',
			'level' => 'debug',
			'formatter' => 'monolog.formatter.json',
			'channels' => ($settings['messenger'] ?? true) === false ? ['redislock', 'lock'] : ['redislock', 'lock', 'messenger'],
		]]]);
		$container->extension('redislock', ($settings['redislock'] ?? []) + [
			'dsn' => '%env(REDISLOCK_DSN)%',
			// These tests show what the lock alone protects. Those of fenced writes have an application of their own.
			'fence_writes' => false,
			'messenger' => ['min_delay' => 0.02, 'max_delay' => 0.2],
		]);
		if (isset($settings['services'])) {
			$container->import($settings['services']);
		}
		$services = $container->services()->defaults()->autowire()->autoconfigure()->public();
		$services->set(Record::class);
		if (($settings['messenger'] ?? true) === false) {
			$services->alias('public_lock_factory', LockFactory::class);
			return;
		}
		$services->set(JobHandler::class);
		$services->set(JobBatchHandler::class);
		$services->set(TransactionLike::class);
		$services->set(Wired::class);
		if (isset($settings['libraries'])) {
			$container->extension('framework', [
				'cache' => ['app' => 'cache.adapter.redis', 'default_redis_provider' => '%env(CACHE_DSN)%'],
				'mailer' => ['dsn' => 'smtp://%env(PEER)%', 'message_bus' => false],
				'http_client' => ['scoped_clients' => ['peer' => ['base_uri' => 'http://%env(WEB)%', 'no_proxy' => '*']]],
				'messenger' => ['routing' => [Message\LibraryJob::class => 'async']],
			]);
			$services->set(Libraries::class);
			$services->set(LibraryJobHandler::class);
		}
	}
}
