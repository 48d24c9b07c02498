<?php

declare(strict_types=1);

// The transfer in Symfony, with a list in its attribute or with run() in its handler. Wallets starts this worker.

namespace RedisLock\Tests\Withdrawals\Symfony;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Fenced;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Tests\Withdrawals\Teller;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Bridge\Redis\Transport\RedisTransportFactory;
use Symfony\Component\Messenger\MessageBusInterface;

require __DIR__ . '/application.php';
require __DIR__ . '/entities/bank.php';

abstract class Payment
{
	public readonly string $id;

	public function __construct(
		public int $number,
		public ?int $from,
		public int $to,
		public int $round,
		public int $milliseconds,
	) {
		$this->id = "transfer:$number.";
	}
}

#[Locked('wallet:{to}')]
final class Deposit extends Payment
{
}

// Both forms have one name, because they are two deployments of one application, which share a queue.
if (getenv('TEST_FORM') === 'list') {
	#[Locked(['wallet:{from}', 'wallet:{to}'])]
	final class Transfer extends Payment
	{
	}
} else {
	final class Transfer extends Payment
	{
	}
}

final class TransferHandler extends Listener
{
	public function __construct(
		private readonly EntityManagerInterface $entities,
		private readonly MessageBusInterface $bus,
		private readonly Fenced $fenced,
	) {
	}

	#[AsMessageHandler]
	public function handle(Payment $message, ?MessageLock $lock = null): void
	{
		if ($message instanceof Transfer && getenv('TEST_FORM') !== 'list') {
			$names = ["wallet:$message->from", "wallet:$message->to"];
			$this->fenced->run($names, fn (MessageLock $lock) => $this->pay($message, $lock));
		} else {
			$this->pay($message, $lock);
		}
	}

	public function dispatch(int $number, ?int $from, int ...$rest): void
	{
		$class = $from === null ? Deposit::class : Transfer::class;
		$this->bus->dispatch(new $class($number, $from, ...$rest));
	}

	private function pay(Payment $message, ?MessageLock $lock): void
	{
		echo "started $message->number\n";
		Teller::reach(Teller::release() . ' locked', $message->round);
		$lock->once($message->id, fn () => $this->move($message));
		echo Teller::release(), " $message->number\n";
		Teller::reach(Teller::release() . ' committed', $message->round);
	}

	private function move(Payment $message): void
	{
		if ($message->from !== null) {
			$earlier = $this->entities->getConnection()->fetchFirstColumn('SELECT number FROM audit');
			echo "after $message->number ", json_encode($earlier), "\n";
		}
		$source = $message->from === null ? null : $this->entities->find(Account::class, $message->from);
		$target = $this->entities->find(Account::class, $message->to);
		usleep($message->milliseconds * 1000);
		if ($source !== null) {
			$source->cents -= $message->number;
			$this->entities->flush();
		}
		Teller::reach(Teller::release() . ' half done', $message->round);
		$target->cents += $message->number;
		$this->entities->persist(new Audit(bin2hex(random_bytes(16)), $message->number));
	}
}

final class TransferKernel extends Kernel
{
	protected function configureApplication(ContainerConfigurator $container): void
	{
		$retries = ['max_retries' => getenv('TEST_TRIES') - 1, 'multiplier' => 1];
		$container->extension('framework', [
			'lock' => 'redislock',
			'messenger' => [
				'routing' => [Payment::class => 'async'],
				'failure_transport' => 'failed',
				'transports' => [
					'async' => ['dsn' => '%env(MESSENGER_TRANSPORT_DSN)%', 'retry_strategy' => $retries],
					'failed' => [
						'dsn' => 'doctrine://default?table_name=failed_messages',
						'options' => ['auto_setup' => false, 'use_notify' => false],
					],
				],
			],
		]);
		$entities = ['type' => 'attribute', 'dir' => __DIR__ . '/entities', 'prefix' => __NAMESPACE__];
		$container->extension('doctrine', ['orm' => ['mappings' => ['App' => $entities]]]);
		$container->extension('redislock', ['dsn' => '%env(REDISLOCK_DSN)%', 'fence_writes' => true]);
		if (getenv('TEST_FAULTS')) {
			$container->extension('redislock', ['messenger' => ['ttl' => 2, 'max_delay' => 2]]);
		}
		$container->services()->set(TransferHandler::class)->autowire()->autoconfigure();
		$container->services()->set(RedisTransportFactory::class)->tag('messenger.transport_factory');
	}
}

// Each combination needs a container of its own.
$settings = array_map(getenv(...), ['TEST_RELEASE', 'TEST_FORM', 'TEST_FAULTS', 'TEST_TRIES']);
$environment = 'transfers' . crc32(json_encode([$settings, is_numeric(getenv('TEST_QUEUE'))]));
(new TransferKernel($environment, false))->consume((getenv('TEST_TRANSPORT') ?: 'async') . ' --sleep=0.1');
