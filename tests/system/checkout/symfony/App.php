<?php

declare(strict_types=1);

namespace RedisLock\Tests\Checkout;

use ChargeInvoice;
use ChargeInvoiceHandler;
use Checkout;
use Closure;
use DAMA\DoctrineTestBundle\DAMADoctrineTestBundle;
use DAMA\DoctrineTestBundle\Doctrine\DBAL\StaticDriver;
use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Payments;
use Psr\Container\ContainerInterface;
use Psr\Log\NullLogger;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Fence\Shop as FenceShop;
use RemotePayments;
use Symfony\Bundle\FrameworkBundle\Console\Application as Console;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

final class SendReceipt
{
	#[AsMessageHandler]
	public function send(SendReceipt $message): void
	{
		RemotePayments::call('receipt');
	}
}

class_alias(SendReceipt::class, 'SendReceipt');

final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		yield from [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
		if ($this->environment === 'test') {
			yield new DAMADoctrineTestBundle();
		}
	}

	public function getProjectDir(): string
	{
		return $_SERVER['SHOP_FOLDER'];
	}

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$transports = [
			'async' => ['dsn' => 'doctrine://default?auto_setup=0', 'options' => ['use_notify' => false]],
			'failed' => 'doctrine://default?auto_setup=0&queue_name=failed',
		];
		$container->extension('framework', [
			'secret' => 'test',
			'scheduler' => false,
			'messenger' => ['transports' => $transports, 'failure_transport' => 'failed'],
		]);
		$container->extension('doctrine', ['dbal' => ['url' => '%env(SHOP_DATABASE)%']]);
		$container->extension('redislock', ['dsn' => '%env(SHOP_REDIS)%', 'messenger' => ['ttl' => '%env(SHOP_TTL)%']]);
		$services = $container->services()->defaults()->autowire()->autoconfigure()->public();
		$services->set('logger', NullLogger::class);
		$services->set(Payments::class, RemotePayments::class);
		$services->set(Checkout::class, Checkout::class);
		$services->set(ChargeInvoiceHandler::class, ChargeInvoiceHandler::class);
		$services->set(SendReceipt::class);
		$services->alias('bus', 'messenger.default_bus');
		$services->alias('fenced', Fenced::class);
	}
}

final class App extends Application
{
	// On MySQL, Messenger may mark a finished message with the year 9999 instead of deleting it.
	private const WAITING = "WHERE queue_name = 'default' AND (delivered_at IS NULL OR delivered_at < '9999-01-01')";

	public const QUEUED = 'SELECT COUNT(*) FROM messenger_messages ' . self::WAITING;
	public const EMPTY_QUEUE = 'DELETE FROM messenger_messages';
	public const REDELIVER =
		"UPDATE messenger_messages SET delivered_at = NULL, available_at = '2000-01-01' " . self::WAITING;

	private readonly ContainerInterface $services;

	private readonly Console $console;

	public function __construct(private readonly array $settings, string $environment = 'prod')
	{
		$_SERVER['SHOP_FOLDER'] = $settings['folder'];
		$_SERVER['SHOP_DATABASE'] = FenceShop::urlOf($settings['database']);
		$_SERVER['SHOP_REDIS'] = $settings['redis'];
		$_SERVER['SHOP_TTL'] = (string) $settings['ttl'];
		$kernel = new Kernel($environment, false);
		$kernel->boot();
		$this->services = $kernel->getContainer();
		$this->checkout = $this->services->get(Checkout::class);
		$this->console = new Console($kernel);
		$this->console->setAutoExit(false);
		$this->console->setCatchExceptions(false);
	}

	public function createQueue(): void
	{
		$this->console->run(new StringInput('messenger:setup-transports async --quiet'));
	}

	public function dispatch(int $invoice): void
	{
		$this->services->get('bus')->dispatch(new ChargeInvoice($invoice), [new TransportNamesStamp('async')]);
	}

	public function chargeNow(int $invoice): void
	{
		$this->services->get('bus')->dispatch(new ChargeInvoice($invoice));
	}

	public function work(): void
	{
		$this->console->run(new StringInput('messenger:consume async --limit=1 --time-limit=1 --sleep=0.1 --quiet'));
	}

	/** Makes the call inside the transaction that DAMA's bundle puts around a test. */
	public function inTest(string $method, mixed ...$arguments): mixed
	{
		StaticDriver::setKeepStaticConnections(true);
		StaticDriver::beginTransaction();
		try {
			return (new self($this->settings, 'test'))->$method(...$arguments);
		} finally {
			StaticDriver::rollBack();
		}
	}

	protected function rollBackAfter(Closure $work): mixed
	{
		$this->services->get('doctrine')->getConnection()->beginTransaction();
		try {
			return $work();
		} finally {
			$this->services->get('doctrine')->getConnection()->rollBack();
		}
	}

	protected function locked(string $name, Closure $work, ?array $id = null): void
	{
		$once = fn (MessageLock $lock) => $id === null ? $work() : $lock->once($id, $work);
		$this->services->get('fenced')->run($name, $once);
	}

	protected function value(string $sql): mixed
	{
		return $this->services->get('doctrine')->getConnection()->fetchOne($sql);
	}

	public function execute(string $sql): int
	{
		return (int) $this->services->get('doctrine')->getConnection()->executeStatement($sql);
	}
}
