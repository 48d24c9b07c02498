<?php
declare(strict_types=1);

// A worker for the messages and the configuration of docs/symfony/README.md, which QuickStart has put into TEST_APP.

namespace RedisLock\Tests\Withdrawals\Symfony;

use Doctrine\DBAL\Driver;
use RedisLock\Tests\Withdrawals\Teller;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\Messenger\Event\SendMessageToTransportsEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\MessageBusInterface;

require __DIR__ . '/application.php';
(require getenv('TEST_SYMFONY_VENDOR') . '/autoload.php')->addPsr4('App\\', getenv('TEST_APP') . '/src');

final class Breakpoints extends Listener
{
	public function __construct(private readonly MessageBusInterface $bus)
	{
	}

	public function dispatch(string $namespace, int $customer, string $number): void
	{
		$this->bus->dispatch(new ("App\\Message$namespace\\BillCustomer")($customer, $number));
	}

	#[AsEventListener]
	public function sending(SendMessageToTransportsEvent $event): void
	{
		if (str_ends_with($event->getEnvelope()->getMessage()::class, 'BookInvoice')) {
			Teller::reach('BillCustomer has committed');
			Teller::reach('push');
		}
	}

	#[AsEventListener]
	public function handled(WorkerMessageHandledEvent $event): void
	{
		if (str_ends_with($event->getEnvelope()->getMessage()::class, 'BookInvoice')) {
			Teller::reach('BookInvoice has committed');
		}
	}
}

/** It lies below the bundle's checkpoints, so after this breakpoint only the database can refuse the commit. */
final class CommitBreakpoint implements Driver\Middleware
{
	public function wrap(Driver $driver): Driver
	{
		return new class ($driver) extends Driver\Middleware\AbstractDriverMiddleware {
			public function connect(array $params): Driver\Connection
			{
				return new class (parent::connect($params)) extends Driver\Middleware\AbstractConnectionMiddleware {
					public function commit(): void
					{
						Teller::reach('BillCustomer commits');
						parent::commit();
					}
				};
			}
		};
	}
}

final class BillingKernel extends Kernel
{
	protected function configureApplication(ContainerConfigurator $container): void
	{
		$app = getenv('TEST_APP');
		$container->import("$app/config/packages/redislock.yaml");
		$container->extension('redislock', ['messenger' => ['ttl' => '%env(TEST_LEASE)%']]);
		$entities = ['type' => 'attribute', 'dir' => "$app/src/Entity", 'prefix' => 'App\Entity'];
		$container->extension('doctrine', ['orm' => ['mappings' => ['App' => $entities]]]);
		$services = $container->services()->defaults()->autowire()->autoconfigure();
		$services->load('App\\MessageHandler\\', "$app/src/MessageHandler");
		$services->set(Breakpoints::class);
		$services->set(CommitBreakpoint::class)->autoconfigure(false)
			->tag('doctrine.middleware', ['connection' => 'default']);
	}
}

(new BillingKernel('prod', false))->consume();
