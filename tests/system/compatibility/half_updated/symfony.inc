<?php

/* Two locked messages in a Doctrine transport without retries, and a worker for them. */

declare(strict_types=1);

use Doctrine\DBAL\DriverManager;
use RedisLock\Symfony\Messenger\LockStamp;
use Symfony\Bundle\FrameworkBundle\Console\Application;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\Console\Input\ArrayInput;
use Symfony\Component\Console\Output\NullOutput;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Messenger\Bridge\Doctrine\Transport\Connection;
use Symfony\Component\Messenger\Bridge\Doctrine\Transport\DoctrineTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;

require __DIR__ . '/../applications.inc';

final class Payment
{
	public static int $started = 0;

	public static function transport(string $socket): DoctrineTransport
	{
		$database = DriverManager::getConnection(['driver' => 'pdo_sqlite', 'path' => "$socket.sqlite"]);
		return new DoctrineTransport(new Connection([], $database), new PhpSerializer());
	}

	public function __invoke(Payment $message): void
	{
		self::$started++;
	}
}

final class PaymentKernel extends Kernel
{
	public function __construct(private string $socket, private string $folder)
	{
		parent::__construct('prod', false);
	}

	public function getProjectDir(): string
	{
		return $this->folder;
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), symfony_bundle()];
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function (ContainerBuilder $container): void {
			$container->loadFromExtension('framework', ['secret' => 'test', 'messenger' => []]);
			$container->loadFromExtension('redislock', ['dsn' => "redislock+unix://$this->socket"]);
			$container->register('logger', Psr\Log\NullLogger::class);
			$container->register('handler', Payment::class)->addTag('messenger.message_handler');
			$container->register('messenger.transport.async', DoctrineTransport::class)
				->setFactory([Payment::class, 'transport'])
				->addArgument($this->socket)
				->addTag('messenger.receiver', ['alias' => 'async']);
		});
	}
}

function send(string $socket): void
{
	foreach ([1, 2] as $account) {
		Payment::transport($socket)->send(new Envelope(new Payment(), [new LockStamp("account:$account")]));
	}
}

function work(string $socket): array
{
	$errors = [];
	try {
		mkdir($folder = getenv('TEST_WORK') . '/symfony-' . bin2hex(random_bytes(6)));
		$kernel = new PaymentKernel($socket, $folder);
		$kernel->boot();
		$events = $kernel->getContainer()->get('event_dispatcher');
		$events->addListener(WorkerMessageFailedEvent::class, function ($event) use (&$errors): void {
			$errors[] = $event->getThrowable()->getMessage();
		});
		$events->addListener(WorkerRunningEvent::class, function ($event): void {
			if ($event->isWorkerIdle()) {
				$event->getWorker()->stop();
			}
		});
		$console = new Application($kernel);
		$console->setAutoExit(false);
		$console->setCatchExceptions(false);
		$line = ['command' => 'messenger:consume', 'receivers' => ['async'], '--sleep' => 0];
		$console->run(new ArrayInput($line), new NullOutput());
	} catch (Throwable $error) {
		$errors[] = $error->getMessage();
	}
	$queued = Payment::transport($socket)->getMessageCount();
	return ['started' => Payment::$started, 'queued' => $queued, 'errors' => $errors];
}
