<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Tenants;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use RedisLock\Client;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Fence\App\Hook;
use RedisLock\Symfony\Tests\Support\Folder;
use RedisLock\Symfony\Tests\Support\Log;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\HttpFoundation\Session\Storage\Handler\NullSessionHandler;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;

spl_autoload_register(static function (string $class): void {
	if (str_starts_with($class, 'RedisLock\Session\\')) {
		require __DIR__ . '/../../../session/src/' . substr($class, strlen('RedisLock\Session\\')) . '.php';
	}
});

/** An application whose Client service follows the tenant. Each kernel stands for a process, and all share a queue. */
final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	private static ?string $folder = null;

	/**
	 * @param string $chooser what enters a message's tenant: "listener", "middleware", or the "handler" itself
	 * @param string $store the value of framework.lock
	 */
	public function __construct(private readonly string $chooser, private readonly string $store = 'redislock')
	{
		parent::__construct('tenants_' . md5($chooser . $store), false);
		$this->boot();
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		return self::$folder ??= Folder::make('tenants');
	}

	public function get(string $id): object
	{
		return $this->container->get("public.$id");
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$middleware = $this->chooser === 'middleware' ? [Tenancy::class, 'redislock.messenger_middleware'] : [];
		$container->extension('framework', [
			'secret' => 'test',
			'http_method_override' => false,
			'handle_all_throwables' => true,
			'php_errors' => ['log' => true],
			'scheduler' => false,
			'lock' => $this->store,
			'session' => ['handler_id' => 'sessions', 'cookie_secure' => 'auto', 'cookie_samesite' => 'lax'],
			'messenger' => [
				'buses' => ['bus' => ['middleware' => ['other', ...$middleware]]],
				'failure_transport' => 'failed',
				'transports' => [
					'async' => ['dsn' => 'doctrine://default', 'retry_strategy' => ['max_retries' => 1, 'delay' => 0]],
					'failed' => 'doctrine://default?queue_name=failed',
				],
				'routing' => [Task::class => 'async'],
			],
		]);
		$database = ['driver' => 'pdo_sqlite', 'path' => '%kernel.project_dir%/main.db'];
		$container->extension('doctrine', ['dbal' => $database]);
		$container->extension('redislock', ['prefix' => 'shared:', 'session' => ['enabled' => true]]);
		$services = $container->services();
		$services->set('logger', Log::class);
		$services->set('sessions', NullSessionHandler::class);
		$services->set('other', Hook::class);
		$tenancy = $services->set(Tenancy::class)->tag('messenger.message_handler');
		if ($this->chooser === 'listener') {
			$listener = ['event' => WorkerMessageReceivedEvent::class, 'method' => 'enter'];
			$tenancy->tag('kernel.event_listener', $listener);
		}
		$services->set(Client::class)->factory([new Reference(Tenancy::class), 'client'])->share(false);
		$public = [
			Tenancy::class, Fenced::class, 'bus', 'event_dispatcher', 'lock.factory', 'logger', 'database_connection',
			'messenger.transport.async', 'redislock.semaphore_store', 'services_resetter', 'session.handler',
		];
		foreach ($public as $id) {
			$services->alias("public.$id", $id)->public();
		}
	}
}
