<?php
declare(strict_types=1);

// The withdrawal in Symfony, with once() and in the forms that it is compared with. Bank starts this worker.

namespace RedisLock\Tests\Withdrawals\Symfony;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Tests\Withdrawals\Teller;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\MessageBusInterface;

require __DIR__ . '/application.php';
require __DIR__ . '/entities/bank.php';

final class Withdraw
{
	public readonly string $id;

	public function __construct(public int $number, public int $account, public string $lock, public string $form)
	{
		$this->id = "withdrawal:$number.";
	}
}

final class Handler extends Listener
{
	public function __construct(
		private readonly EntityManagerInterface $entities,
		private readonly MessageBusInterface $bus,
		private readonly LockFactory $locks,
	) {
	}

	#[AsMessageHandler]
	public function handle(Withdraw $message, ?MessageLock $lock = null): void
	{
		$stock = $message->form === 'stock' ? $this->locks->createLock($message->lock, 30) : null;
		$stock?->acquire(true);
		Teller::reach('locked', $message->number);
		$withdraw = function () use ($message): void {
			$this->entities->find(Account::class, $message->account)->cents -= 1;
			usleep(2000);
			Teller::reach('read', $message->number);
			$this->entities->flush();
			Teller::reach('written', $message->number);
			// The transaction must flush this by itself.
			$this->entities->persist(new Audit(bin2hex(random_bytes(16)), $message->number));
		};
		Teller::finish($message->number, $message->form === 'once'
			? $lock->once($message->id, $withdraw)
			: $this->entities->wrapInTransaction($withdraw) ?? true);
		$stock?->release();
	}

	public function dispatch(int $number, int $account, string $lock, string $form): void
	{
		$stamp = new LockStamp($lock, wait: getenv('TEST_FAULTS') ? 0.2 : 2.0, fenceWrites: true);
		$this->bus->dispatch(new Withdraw($number, $account, $lock, $form), $form === 'stock' ? [] : [$stamp]);
	}
}

final class BankKernel extends Kernel
{
	protected function configureApplication(ContainerConfigurator $container): void
	{
		$container->extension('framework', [
			'lock' => $this->environment === 'stock' ? 'redis://127.0.0.1:%env(TEST_LOCK_PORT)%' : 'redislock',
			'messenger' => [
				'routing' => [Withdraw::class => 'async'],
				'transports' => ['async' => [
					'dsn' => '%env(MESSENGER_TRANSPORT_DSN)%',
					'retry_strategy' => ['max_retries' => PHP_INT_MAX, 'delay' => 1, 'multiplier' => 1],
				]],
			],
		]);
		$entities = ['type' => 'attribute', 'dir' => __DIR__ . '/entities', 'prefix' => __NAMESPACE__];
		$container->extension('doctrine', ['orm' => ['mappings' => ['App' => $entities]]]);
		if ($this->environment !== 'stock') {
			$container->extension('redislock', [
				'dsn' => '%env(REDISLOCK_DSN)%',
				// A message is retried without end, so it needs no failure transport.
				'fence_writes' => true,
				'messenger' => ['max_delay' => 1],
			]);
		}
		$container->services()->set(Handler::class)->autowire()->autoconfigure();
	}
}

(new BankKernel(getenv('TEST_STOCK') ? 'stock' : 'prod', false))->consume();
