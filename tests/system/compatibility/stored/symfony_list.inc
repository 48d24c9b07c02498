<?php

/*
 * Symfony messages with a list of locks, as sent, requeued and retried, in both of Symfony's formats. A version that
 * knows no lists must decode them, because a receiver deletes them otherwise, and must then fail before the handler.
 */

declare(strict_types=1);

use RedisLock\Symfony\Messenger\Locked;
use Symfony\Bundle\FrameworkBundle\FrameworkBundle;
use Symfony\Component\Config\Loader\LoaderInterface;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\HttpKernel\Kernel;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;
use Symfony\Component\Messenger\Transport\Serialization\Serializer;
use Symfony\Component\Messenger\Worker as MessengerWorker;

require __DIR__ . '/../applications.inc';

#[Locked(['wallet:{from}', 'wallet:{to}'], ttl: 600.0, keepForRetry: true)]
final class StoredTransfer
{
	public int $from = 1;
	public int $to = 2;
}

final class StoredTransferHandler
{
	public static Closure $work;

	public function __invoke(StoredTransfer $message): void
	{
		(self::$work)();
	}
}

final class StoredListKernel extends Kernel
{
	public function __construct(private string $socket, private string $role)
	{
		parent::__construct($role, false);
		$this->boot();
	}

	public function getProjectDir(): string
	{
		return dirname($this->socket);
	}

	public function registerBundles(): iterable
	{
		return [new FrameworkBundle(), symfony_bundle()];
	}

	public function registerContainerConfiguration(LoaderInterface $loader): void
	{
		$loader->load(function (ContainerBuilder $container): void {
			$container->loadFromExtension('framework', ['secret' => 'test', 'messenger' => [
				'failure_transport' => 'failed',
				'transports' => [
					'async' => [
						'dsn' => 'in-memory://',
						'retry_strategy' => ['max_retries' => (int) ($this->role === 'writer'), 'delay' => 600_000],
					],
					'failed' => 'in-memory://',
				],
			]]);
			$container->loadFromExtension('redislock', [
				'dsn' => "redislock+unix://$this->socket",
				'messenger' => ['min_delay' => 600, 'max_delay' => 600],
			]);
			$container->register('handler', StoredTransferHandler::class)->addTag('messenger.message_handler');
			$container->register('logger', Psr\Log\NullLogger::class);
			foreach (['async', 'failed'] as $name) {
				$container->setAlias("queue.$name", "messenger.transport.$name")->setPublic(true);
			}
		});
	}

	/** @return array{?Envelope, ?Envelope} what a worker has sent back to the queue, and to the failure transport */
	public function deliver(Envelope $envelope): array
	{
		$queue = $this->container->get('queue.async');
		$failed = $this->container->get('queue.failed');
		$queue->reset();
		$failed->reset();
		$queue->send($envelope->withoutAll(Symfony\Component\Messenger\Stamp\DelayStamp::class));
		$events = $this->container->get('event_dispatcher');
		$events->addListener(WorkerRunningEvent::class, static fn ($event) => $event->getWorker()->stop());
		(new MessengerWorker(['async' => $queue], $this->container->get('messenger.default_bus'), $events))->run();
		return [$queue->getSent()[1] ?? null, $failed->getSent()[0] ?? null];
	}
}

function serializers(): array
{
	return ['php' => new PhpSerializer(), 'json' => Serializer::create()];
}

function write(string $socket): array
{
	$kernel = new StoredListKernel($socket, 'writer');
	$client = new RedisLock\Client("unix://$socket");
	$envelopes = ['sent' => new Envelope(new StoredTransfer())];
	$rival = $client->lock('wallet:2', 600.0);
	$rival->acquire();
	[$envelopes['requeued']] = $kernel->deliver($envelopes['sent']);
	$rival->release();
	StoredTransferHandler::$work = static fn () => throw new RuntimeException('The first attempt');
	[$envelopes['retried']] = $kernel->deliver($envelopes['requeued']);
	array_map($client->forceRelease(...), ['wallet:1', 'wallet:2']);
	return array_map(static fn ($serializer) => array_map($serializer->encode(...), $envelopes), serializers());
}

function read(string $socket, array $written): void
{
	$kernel = new StoredListKernel($socket, 'reader');
	$client = new RedisLock\Client("unix://$socket");
	$knowsLists = version_compare(phpversion('redislock'), '3.1.0-dev', '>=');
	foreach (serializers() as $format => $serializer) {
		foreach ($written[$format] as $state => $encoded) {
			$held = null;
			StoredTransferHandler::$work = static function () use ($client, &$held): void {
				$held = [$client->inspect('wallet:1')['held'], $client->inspect('wallet:2')['held']];
			};
			[, $failed] = $kernel->deliver($serializer->decode($encoded));
			$outcome = [$held, $failed?->getMessage() instanceof StoredTransfer];
			same($knowsLists ? [[true, true], false] : [null, true], $outcome, "$format, $state");
		}
	}
}
