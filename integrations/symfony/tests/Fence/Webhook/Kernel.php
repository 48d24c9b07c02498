<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\Webhook;

use Closure;
use Composer\InstalledVersions;
use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Fence\App\Handlers;
use RedisLock\Symfony\Tests\Guide\FeeHandler;
use RedisLock\Symfony\Tests\Guide\TransferHandler;
use RedisLock\Symfony\Tests\Guide\WithdrawHandler;
use RedisLock\Symfony\Tests\Support\Log;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;

/**
 * An application with two databases, two entity managers on the first, and Doctrine's caches. Its environment says
 * what else it has: "web" has no Messenger and no setting of ours, "unused" does not even use Once, "bus" has
 * Messenger, "guide" has also the handlers of the manual, and "prefixed" has fence_by_prefix and doctrine_transaction.
 * "lockless" has Messenger, but no handler and no DSN.
 */
final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		return (string) getenv('APP_FOLDER');
	}

	public function service(string $id): object
	{
		$this->boot();
		return $this->getContainer()->get('test.service_container')->get($id);
	}

	/** As a long-running runtime does it. */
	public function request(Closure $action, bool $catch = false): mixed
	{
		Controller::$action = $action;
		$request = new Request(attributes: ['_controller' => Controller::class]);
		try {
			return json_decode($this->handle($request, catch: $catch)->getContent());
		} finally {
			Controller::$action = null;
		}
	}

	/** Each of these environments is one for tests, where once() refuses what production only logs. */
	protected function getKernelParameters(): array
	{
		return ['kernel.environment' => 'test'] + parent::getKernelParameters();
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$hasBus = in_array($this->environment, ['bus', 'guide', 'prefixed'], true);
		$bus = $this->environment === 'prefixed' ? ['middleware' => ['doctrine_transaction']] : [];
		$container->extension('framework', [
			'secret' => 'test',
			'test' => true,
			'http_method_override' => false,
			'handle_all_throwables' => true,
			'php_errors' => ['log' => true],
			'scheduler' => false,
			'cache' => ['pools' => ['doctrine_pool' => ['adapter' => 'cache.adapter.filesystem']]],
			'messenger' => !$hasBus && $this->environment !== 'lockless' ? false : [
				'buses' => ['bus' => $bus],
				'failure_transport' => 'failed',
				'transports' => [
					'async' => [
						'dsn' => 'doctrine://default?auto_setup=0',
						'options' => ['use_notify' => false],
						'retry_strategy' => ['max_retries' => 3, 'delay' => 0, 'multiplier' => 1],
					],
					'failed' => 'in-memory://',
					'broker' => 'in-memory://',
					'elsewhere' => 'doctrine://other',
					'down' => 'doctrine://other?auto_setup=0&table_name=missing',
					'sync' => 'sync://',
				],
			],
		]);
		$pool = ['type' => 'pool', 'pool' => 'doctrine_pool'];
		$manager = [
			'connection' => 'default',
			'mappings' => ['App' => ['dir' => __DIR__ . '/Entity', 'prefix' => __NAMESPACE__ . '\Entity']],
			'result_cache_driver' => $pool,
		];
		// Since ORM 3.8, this cache needs a package that not every mirror has. The script ./test always has the cache.
		$needsPlugin = version_compare(InstalledVersions::getVersion('doctrine/orm'), '3.8', '>=');
		if (!$needsPlugin || InstalledVersions::isInstalled('doctrine/orm-plugin-second-level-cache')) {
			$manager['second_level_cache'] = ['enabled' => true, 'region_cache_driver' => $pool];
		}
		$container->extension('doctrine', [
			'dbal' => ['connections' => [
				'default' => ['url' => '%env(DATABASE_URL)%', 'result_cache' => 'doctrine_pool'],
				'other' => ['driver' => 'pdo_sqlite', 'memory' => true],
			]],
			'orm' => ['entity_managers' => ['default' => $manager, 'second' => $manager]],
		]);
		$container->extension('redislock', match ($this->environment) {
			'web', 'unused' => ['dsn' => '%env(MISSING_DSN)%', 'messenger' => false],
			'lockless' => [],
			'bus', 'guide' => ['dsn' => '%env(REDISLOCK_DSN)%', 'fence_connections' => ['default']],
			'prefixed' => ['dsn' => '%env(REDISLOCK_DSN)%?prefix=shop:', 'fence_by_prefix' => true],
		});
		$services = $container->services()->defaults()->autowire()->autoconfigure();
		$services->set('logger', Log::class);
		if ($this->environment !== 'unused') {
			$services->set(Controller::class);
			$services->set(RefundWebhook::class);
		}
		if ($hasBus) {
			$services->set(Handlers::class);
			$services->set(Wallets::class)->public();
		}
		if ($this->environment === 'guide') {
			$services->set(TransferHandler::class);
			$services->set(WithdrawHandler::class);
			$services->set(FeeHandler::class);
		}
	}
}
