<?php
declare(strict_types=1);

// A Symfony application with one handler, and its messenger:consume. Bank starts it.

namespace RedisLock\Tests\Withdrawals\Symfony;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Mapping as ORM;
use Psr\Log\NullLogger;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Tests\Withdrawals\Teller;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\HttpKernel\Kernel as BaseKernel;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Event;
use Symfony\Component\Messenger\MessageBusInterface;

require getenv('TEST_SYMFONY_VENDOR') . '/autoload.php';
require __DIR__ . '/../Teller.php';

#[ORM\Entity, ORM\Table('accounts')]
class Account
{
	#[ORM\Id, ORM\Column]
	public int $id;

	#[ORM\Column]
	public int $cents;
}

#[ORM\Entity, ORM\Table('audit')]
class Audit
{
	public function __construct(#[ORM\Id, ORM\Column] public string $id, #[ORM\Column] public int $number)
	{
	}
}

final class Withdraw
{
	public readonly string $id;

	public function __construct(public int $number, public int $account, public string $lock, public string $form)
	{
		$this->id = "withdrawal:$number.";
	}
}

final class Handler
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

	#[AsEventListener(Event\WorkerStartedEvent::class, priority: -4096)]
	#[AsEventListener(Event\WorkerRunningEvent::class, priority: -4096)]
	public function ready(): void
	{
		Teller::ready(function (int $number, int $account, string $lock, string $form): void {
			$stamp = new LockStamp($lock, wait: getenv('TEST_FAULTS') ? 0.2 : 2.0, fenceWrites: true);
			$this->bus->dispatch(new Withdraw($number, $account, $lock, $form), $form === 'stock' ? [] : [$stamp]);
		});
	}

	#[AsEventListener]
	public function received(Event\WorkerMessageReceivedEvent $event): void
	{
		echo "attempt\n";
	}

	#[AsEventListener]
	public function failed(Event\WorkerMessageFailedEvent $event): void
	{
		Teller::fail($event->getThrowable()->getPrevious() ?? $event->getThrowable());
	}
}

final class Kernel extends BaseKernel
{
	use MicroKernelTrait;

	public function registerBundles(): iterable
	{
		$ours = $this->environment === 'stock' ? [] : [new RedisLockSymfonyBundle()];
		return [new FrameworkBundle(), new DoctrineBundle(), ...$ours];
	}

	public function getProjectDir(): string
	{
		return getcwd();
	}

	private function configureContainer(ContainerConfigurator $container): void
	{
		$container->extension('framework', [
			'secret' => 'test',
			'http_method_override' => false,
			'scheduler' => false,
			'lock' => $this->environment === 'stock' ? 'redis://127.0.0.1:%env(TEST_LOCK_PORT)%' : 'redislock',
			'messenger' => [
				'routing' => [Withdraw::class => 'async'],
				'transports' => ['async' => [
					'dsn' => 'doctrine://queue',
					'options' => ['use_notify' => false],
					'retry_strategy' => ['max_retries' => PHP_INT_MAX, 'delay' => 1, 'multiplier' => 1],
				]],
			],
		]);
		$main = ['url' => '%env(DATABASE_URL)%', 'options' => [\PDO::ATTR_TIMEOUT => '%env(int:DATABASE_TIMEOUT)%']];
		$container->extension('doctrine', [
			'dbal' => ['connections' => ['default' => $main, 'queue' => ['url' => '%env(QUEUE_URL)%']]],
			'orm' => ['mappings' => ['App' => ['type' => 'attribute', 'dir' => __DIR__, 'prefix' => __NAMESPACE__]]],
		]);
		if ($this->environment !== 'stock') {
			$container->extension('redislock', [
				'dsn' => 'redislock://127.0.0.1:%env(TEST_LOCK_PORT)%',
				'fence_connections' => ['default'],
				'messenger' => ['grace' => null, 'max_delay' => 1],
			]);
		}
		$container->services()->set('logger', NullLogger::class)->set(Handler::class)->autowire()->autoconfigure();
	}
}

$database = json_decode(getenv('TEST_DATABASE'), true);
Shop::export([
	'DATABASE_URL' => Shop::urlOf($database),
	'DATABASE_TIMEOUT' => (string) ($database['options'][\PDO::ATTR_TIMEOUT] ?? 60),
	'QUEUE_URL' => Shop::urlOf(json_decode(getenv('TEST_QUEUE'), true)),
]);
$kernel = new Kernel(getenv('TEST_STOCK') ? 'stock' : 'prod', false);
(new Application($kernel))->run(new StringInput('messenger:consume async --sleep=0.01 --quiet'));
