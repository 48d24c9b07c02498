<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Waiting;

use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Tests\Support\BareMiddleware;
use RedisLock\Symfony\Tests\Support\Redis;
use stdClass;
use Symfony\Component\DependencyInjection\ServiceLocator;
use Symfony\Component\Messenger\Bridge\Redis\Transport\Connection;
use Symfony\Component\Messenger\Bridge\Redis\Transport\RedisTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Transport\Sender\SenderInterface;

/** Every consumer group of a Redis stream would handle a requeued copy, so a shared stream gets none. */
final class ConsumerGroupsTest extends WaitingTestCase
{
	#[TestWith([['billing', 'mail'], false, false, true])]
	#[TestWith([['billing', 'mail'], false, true, true], 'a decorated transport')]
	#[TestWith([['billing'], false, false, false], 'one group that keeps its entries')]
	#[TestWith([['billing'], true, false, false], 'the default')]
	public function testABusyLock(array $groups, bool $deletes, bool $isDecorated, bool $waits): void
	{
		require_once __DIR__ . '/redis-bridge.php';
		foreach ($groups as $group) {
			Redis::shared()->command('XGROUP', 'CREATE', 'orders', $group, '0', 'MKSTREAM');
		}
		$transport = new RedisTransport(new Connection(self::phpredis(), 'orders', $deletes, $deletes));
		$bus = self::bus($isDecorated ? self::decorate($transport) : $transport);
		$other = $this->hold();
		$stamps = [new LockStamp('report'), new ReceivedStamp('orders'), new ConsumedByWorkerStamp()];
		$worker = self::start(static fn () => $bus->dispatch(new stdClass(), $stamps));
		$this->assertSame($waits, $worker->isSuspended());
		$other->release();
		if ($waits) {
			$worker->resume();
		}
		$runs = count($worker->getReturn()->all(HandledStamp::class));
		$this->assertSame($waits ? [1, 0] : [0, 1], [$runs, count($transport->sent)]);
	}

	private static function bus(SenderInterface $transport): MessageBus
	{
		$locks = BareMiddleware::create(
			self::server(0)->get(Client::class),
			new Requirements(30.0, 0.0),
			new ServiceLocator(['orders' => static fn () => $transport]),
			logger: new PausingLog(),
		);
		$handlers = new HandlersLocator([stdClass::class => [static fn () => null]]);
		return new MessageBus([$locks, new HandleMessageMiddleware($handlers)]);
	}

	/** The tests run without that extension. */
	private static function phpredis(): object
	{
		return new class {
			public function xinfo(string ...$words): array
			{
				return Redis::shared()->predis()->executeRaw(['XINFO', ...$words]);
			}
		};
	}

	private static function decorate(SenderInterface $inner): SenderInterface
	{
		return new class ($inner) implements SenderInterface {
			public function __construct(private readonly SenderInterface $inner)
			{
			}

			public function send(Envelope $envelope): Envelope
			{
				return $this->inner->send($envelope);
			}
		};
	}
}
