<?php

declare(strict_types=1);

// The Symfony application of bench/contention; see bench/contention_scenarios.php.

namespace RedisLock\Bench\Contention;

use Doctrine\Bundle\DoctrineBundle\DoctrineBundle;
use PDO;
use RedisLock\Pdo\Schema;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\RedisLockSymfonyBundle;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Bundle\FrameworkBundle\Kernel\MicroKernelTrait;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\DependencyInjection\Loader\Configurator\ContainerConfigurator;
use Symfony\Component\EventDispatcher\Attribute\AsEventListener;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Messenger\Attribute\AsMessageHandler;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;

require getenv('BENCH_SYMFONY_VENDOR') . '/autoload.php';
require __DIR__ . '/../../../bench/contention_scenarios.php';

final class Message
{
	public function __construct(public string $kind, public float $seconds, public float $sent)
	{
	}
}

final class SymfonyKernel extends Kernel
{
	use MicroKernelTrait;

	private int $retries = 0;

	private int $polls = 0;

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), new DoctrineBundle(), new RedisLockSymfonyBundle()];
	}

	public function getProjectDir(): string
	{
		return (string) getenv('BENCH_FOLDER');
	}

	/**
	 * Messenger only sends LISTEN in its second poll of an empty queue. A worker would miss a burst that came before
	 * that, and stay idle for a second.
	 */
	#[AsEventListener(WorkerRunningEvent::class)]
	public function onPoll(): void
	{
		if (++$this->polls === 2) {
			await_start();
		}
	}

	#[AsEventListener]
	public function onDelivery(WorkerMessageReceivedEvent $event): void
	{
		redis()->incr('deliveries');
		$this->retries = RedeliveryStamp::getRetryCountFromEnvelope($event->getEnvelope());
	}

	#[AsMessageHandler]
	public function work(Message $message): void
	{
		usleep((int) ($message->seconds * 1e6));
		record($message->kind, $message->sent, $this->retries + 1);
	}

	public function send(string $kind, float $seconds): void
	{
		$bus = $this->getContainer()->get('messenger.default_bus');
		assert($bus instanceof MessageBusInterface);
		$stamps = $kind === 'unrelated' ? [] : [new LockStamp('account:1', fenceWrites: true)];
		$bus->dispatch(new Message($kind, $seconds, microtime(true)), $stamps);
	}

	protected function configureContainer(ContainerConfigurator $container): void
	{
		$container->extension('framework', [
			'secret' => 'none',
			'scheduler' => false,
			'messenger' => ['transports' => ['async' => 'doctrine://default'], 'routing' => ['*' => 'async']],
		]);
		$container->extension('doctrine', ['dbal' => ['driver' => 'pdo_pgsql', 'server_version' => '15'] + database()]);
		$container->extension('redislock', [
			'dsn' => 'redislock://127.0.0.1:' . getenv('TEST_REDIS_PORT'),
			'fence_writes' => true,
			'messenger' => ['wait' => form() === 'wait' ? 50 : 0, 'wake' => form() === 'wake'],
		]);
	}
}

$kernel = new SymfonyKernel(form(), false);
$console = new Application($kernel);
$console->setAutoExit(false);
if ($_SERVER['argv'][3] === 'work') {
	exit($console->run(new StringInput('messenger:consume async --sleep=0.1 --time-limit=200 --quiet')));
}
redis()->flushAll();
$pdo = new PDO((string) getenv('REDISLOCK_PGSQL_DSN'));
$pdo->exec('DROP SCHEMA public CASCADE; CREATE SCHEMA public');
Schema::create($pdo);
$console->run(new StringInput('messenger:setup-transports --quiet'));
echo json_encode(play_burst($_SERVER['argv'][3], $kernel->send(...)));
