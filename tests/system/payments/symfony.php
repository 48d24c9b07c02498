<?php

// As laravel.php, for Messenger.

declare(strict_types=1);

namespace RedisLock\Tests\Payments;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Doctrine\DBAL\Connection;
use Psr\Log\AbstractLogger;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Fence\Shop as FenceShop;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

require getenv('TEST_SYMFONY_VENDOR') . '/autoload.php';
require __DIR__ . '/payment.php';

final class Payment
{
	public function __construct(public int $order, public int $customer)
	{
	}
}

final class Handler
{
	public function __construct(private readonly Connection $db)
	{
	}

	#[AsMessageHandler]
	public function handle(Payment $payment, ?MessageLock $lock = null): void
	{
		pay(
			$payment->order,
			$payment->customer,
			$this->db->fetchOne(...),
			$this->db->executeStatement(...),
			$this->db->transactional(...),
			static fn (): int => $lock->fence,
		);
	}

	#[AsEventListener]
	public function failed(WorkerMessageFailedEvent $event): void
	{
		$problem = $event->getThrowable();
		note('failures', ($problem instanceof HandlerFailedException ? $problem->getPrevious() : $problem)::class);
	}
}

final class Logger extends AbstractLogger
{
	public function log($level, $message, array $context = []): void
	{
		if ($level === 'warning') {
			note('log', (string) $message);
		}
	}
}

final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		return settings()['folder'];
	}

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$transports = [];
		foreach (settings()['queues'] as $queue) {
			$transports[$queue] = [
				'dsn' => 'doctrine://default',
				'options' => [
					'queue_name' => $queue,
					'use_notify' => false,
					'redeliver_timeout' => settings()['redeliverAfter'],
				],
				'retry_strategy' => ['max_retries' => PHP_INT_MAX, 'delay' => 1000, 'multiplier' => 1],
			];
		}
		$container->extension('framework', [
			'secret' => 'test',
			'scheduler' => false,
			'messenger' => ['transports' => $transports],
		]);
		$url = str_replace('%', '%%', FenceShop::urlOf(settings()['database']));
		$container->extension('doctrine', ['dbal' => ['url' => $url]]);
		// A message is retried without end, so it needs no failure transport.
		$container->extension('redislock', [
			'dsn' => settings()['dsn'],
			'fence_writes' => true,
			'messenger' => ['max_delay' => 1],
		]);
		$container->services()->set('logger', Logger::class);
		$container->services()->set(Handler::class)->autowire()->autoconfigure();
		$container->services()->alias('bus', 'messenger.default_bus')->public();
	}
}

$kernel = new Kernel('prod', false);
if ($argv[1] === 'dispatch') {
	$kernel->boot();
	foreach (json_decode($argv[2]) as [$order, $customer, $queue]) {
		$stamps = [new LockStamp("customer:$customer", ttl: TTL), new TransportNamesStamp($queue)];
		$kernel->getContainer()->get('bus')->dispatch(new Payment($order, $customer), $stamps);
	}
	exit;
}
(new Application($kernel))->run(new StringInput("messenger:consume $argv[2] --sleep=0.1 --quiet"));
