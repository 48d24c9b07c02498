<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Bus\Unlocked;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Symfony\DependencyInjection\LockStorePass;
use RedisLock\Symfony\Messenger\LockStamp;
use stdClass;
use Symfony\Component\DependencyInjection\ContainerBuilder;
use Symfony\Component\DependencyInjection\ContainerInterface;
use Symfony\Component\DependencyInjection\Reference;
use Symfony\Component\Lock\Store\StoreFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\OutboxStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\RedispatchStamp;
use Symfony\Component\Messenger\Stamp\StampInterface;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Messenger\Stamp\TrustStamp;

/** What Symfony 8.2 does differently, with stand-ins. MiddlewareOrderTest has its new middleware. */
final class Symfony82Test extends TestCase
{
	private static ContainerInterface $container;

	public static function setUpBeforeClass(): void
	{
		require_once __DIR__ . '/stamps.php';
		self::$container = Kernel::start(static function (ContainerBuilder $container): void {
			$bus = ['middleware' => [Forwarding::class]];
			$container->loadFromExtension('framework', ['messenger' => ['buses' => ['bus' => $bus]]]);
			$container->autowire(Forwarding::class)->addTag('messenger.message_handler');
			$container->setAlias('queue', 'messenger.transport.queue')->setPublic(true);
			$container->setAlias('client', Client::class)->setPublic(true);
		});
	}

	public function testAMessageIsForwardedWhileItsLockIsHeld(): void
	{
		$this->assertNotNull(($lock = self::$container->get('client')->lock('forwarded', 60.0))->acquire());
		foreach ([new RedispatchStamp(), new OutboxStamp('queue')] as $stamp) {
			self::$container->get('queue')->reset();
			$this->assertSame([], self::receive($stamp, ['queue'], isForwarded: true));
			$this->assertCount(1, self::$container->get('queue')->getSent());
		}
		$lock->release();
	}

	#[TestWith([['now'], true])]
	#[TestWith([['queue'], false])]
	#[TestWith([[], false])]
	public function testItHasItsLockIfItIsHandledAfterAll(array $transports, bool $isForwarded): void
	{
		$this->assertSame([true], self::receive(new RedispatchStamp(), $transports, $isForwarded));
		$this->assertFalse(self::$container->get('client')->inspect('forwarded')['held']);
	}

	public function testARequeuedMessageGainsNoTrust(): void
	{
		$this->assertNotNull(($lock = self::$container->get('client')->lock('forwarded', 60.0))->acquire());
		foreach ([[], [TrustStamp::untrusted()]] as $trust) {
			self::$container->get('queue')->reset();
			$stamps = [new LockStamp('forwarded'), new ReceivedStamp('queue'), new ConsumedByWorkerStamp(), ...$trust];
			self::$container->get('messenger.default_bus')->dispatch(new stdClass(), $stamps);
			$this->assertCount(1, self::$container->get('queue')->getSent()[0]->all(TrustStamp::class));
		}
		$lock->release();
	}

	public function testAnAdvisoryStoreKeepsSymfonysFactory(): void
	{
		$container = new ContainerBuilder();
		$store = $container->register('store')->setFactory([StoreFactory::class, 'createStore'])
			->setArguments([new Reference('connection'), true])->addTag('lock.store');
		(new LockStorePass())->process($container);
		$this->assertSame([StoreFactory::class, 'createStore'], $store->getFactory());
	}

	/** @return list<bool> for each run of the handler, whether the lock was held */
	private static function receive(StampInterface $stamp, array $transports, bool $isForwarded): array
	{
		$message = (object) ['isForwarded' => $isForwarded, 'runs' => []];
		self::$container->get('messenger.default_bus')->dispatch($message, [
			new LockStamp('forwarded'), new ReceivedStamp('scheduler_default'), new ConsumedByWorkerStamp(),
			new TransportNamesStamp($transports), $stamp,
		]);
		return $message->runs;
	}
}

/** Makes an older send_message forward a received message. It is also the handler. */
final class Forwarding implements MiddlewareInterface
{
	public function __construct(private Client $client)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$stamp = $envelope->last(RedispatchStamp::class) ?? $envelope->last(OutboxStamp::class);
		if ($stamp !== null && $envelope->getMessage()->isForwarded) {
			$envelope = $envelope->withoutAll(ReceivedStamp::class)->withoutAll($stamp::class);
		}
		return $stack->next()->handle($envelope, $stack);
	}

	public function __invoke(stdClass $message): void
	{
		$message->runs[] = $this->client->inspect('forwarded')['held'];
	}
}
