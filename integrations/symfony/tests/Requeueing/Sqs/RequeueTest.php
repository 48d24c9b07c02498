<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Sqs;

use Closure;
use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\RequeuedStamp;
use RedisLock\Symfony\Requirements\Requirements;
use RedisLock\Symfony\Tests\Requeueing\Wake\ListTask;
use RedisLock\Symfony\Tests\Support\BareMiddleware;
use RedisLock\Symfony\Tests\Support\Redis;
use stdClass;
use Symfony\Component\DependencyInjection\ServiceLocator;
use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\Messenger\Bridge\AmazonSqs\Transport\AmazonSqsFifoStamp;
use Symfony\Component\Messenger\Bridge\AmazonSqs\Transport\AmazonSqsTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\FailedMessageProcessingMiddleware;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Stamp\StampInterface;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\InMemory\InMemoryTransport;
use Symfony\Component\Messenger\Transport\Sender\SenderInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;
use Symfony\Component\Messenger\Worker;

/** A contended message survives its requeue on Amazon SQS. */
final class RequeueTest extends TestCase
{
	/** @var list<string> what a monitor sees of each delivery */
	private array $outcomes = [];

	private int $runs = 0;

	protected function setUp(): void
	{
		require_once __DIR__ . '/bridge.php';
		Redis::shared()->command('SET', 'sqs', 'somebody else');
	}

	protected function tearDown(): void
	{
		Redis::shared()->command('DEL', 'sqs');
	}

	public static function queues(): iterable
	{
		foreach (['Messenger retries' => true, 'SQS retries' => false] as $mode => $handleRetries) {
			foreach (['plain', 'decorated', 'hidden'] as $wrapping) {
				yield "$mode, $wrapping" => [$handleRetries, $wrapping, []];
				yield "$mode, $wrapping, a retry" => [$handleRetries, $wrapping, [new RedeliveryStamp(2)]];
			}
		}
	}

	#[DataProvider('queues')]
	public function testAContendedMessageIsHandledOnce(bool $handleRetries, string $wrapping, array $stamps): void
	{
		$queue = new AmazonSqsTransport($handleRetries);
		$queue->store(self::message(...$stamps));
		for ($round = 0; $round < 3; $round++) {
			$this->deliver($queue, self::wrap($queue, $wrapping));
		}
		$this->assertCount(1, $queue->queue);
		[$waiting] = $queue->get();
		$keepsCount = $handleRetries && $wrapping !== 'hidden';
		$this->assertSame(
			$keepsCount ? count($stamps) * 2 : null,
			$waiting->last(RedeliveryStamp::class)?->getRetryCount(),
		);
		$this->assertCount(2, $waiting->all(TransportMessageIdStamp::class), 'this delivery and the last');

		Redis::shared()->command('DEL', 'sqs');
		$this->deliver($queue, $queue);
		$this->assertSame(['requeued sqs', 'requeued sqs', 'requeued sqs', 'handled'], $this->outcomes);
		$this->assertSame([1, []], [$this->runs, $queue->queue]);
	}

	public function testAFailedMessageReturnsToAQueueThatRetriesByItself(): void
	{
		[$queue, $failed] = [new AmazonSqsTransport(false), new InMemoryTransport()];
		$failed->send(self::message(new SentToFailureTransportStamp('async'), new RedeliveryStamp(0)));
		$this->deliver($failed, self::wrap($queue, 'decorated'), 'failed');
		$this->assertSame([['requeued sqs'], 1], [$this->outcomes, count($queue->queue)]);
	}

	public function testARequeuedMessageIsNotDroppedForLackOfTheStamp(): void
	{
		$queue = new AmazonSqsTransport(false);
		$queue->store(new Envelope(new stdClass(), [new LockStamp('sqs', dropIfHeld: true), new RedeliveryStamp(1)]));
		$this->deliver($queue, $queue);
		$this->deliver($queue, $queue);
		$this->assertSame([['requeued sqs', 'requeued sqs'], 1], [$this->outcomes, count($queue->queue)]);
	}

	public function testAFifoQueueDoesNotTakeItForADuplicate(): void
	{
		$queue = new AmazonSqsTransport(true);
		$queue->send(self::message($fifo = new AmazonSqsFifoStamp('customer-7', 'order-1')));
		// As AddFifoStampMiddleware does, if it is listed before the lock.
		$this->deliver($queue, $queue, stamps: [$fifo]);
		$this->assertSame([1, ['customer-7', 'customer-7']], [count($queue->queue), array_values($queue->groups)]);
	}

	public function testAListIsRequeuedForItsBusyLock(): void
	{
		Redis::shared()->command('FLUSHALL');
		$queue = new AmazonSqsTransport(false);
		$queue->store(new Envelope(new ListTask('list')));
		Redis::shared()->command('SET', 'b', 'somebody else');
		$this->deliver($queue, $queue);
		Redis::shared()->command('DEL', 'b');
		$this->deliver($queue, $queue);
		$this->assertSame([['requeued b', 'handled'], 1, []], [$this->outcomes, $this->runs, $queue->queue]);
	}

	private static function message(StampInterface ...$stamps): Envelope
	{
		return new Envelope(new stdClass(), [new LockStamp('sqs'), ...$stamps]);
	}

	private static function wrap(SenderInterface $queue, string $wrapping): SenderInterface
	{
		$decorate = static fn (SenderInterface|Closure $inner) => new class ($inner) implements SenderInterface {
			public function __construct(private SenderInterface|Closure $inner)
			{
			}

			public function send(Envelope $envelope): Envelope
			{
				return ($this->inner instanceof Closure ? ($this->inner)() : $this->inner)->send($envelope);
			}
		};
		return match ($wrapping) {
			'plain' => $queue,
			'decorated' => $decorate($decorate($queue)),
			'hidden' => $decorate(static fn () => $queue),
		};
	}

	/** A real worker takes one message. */
	private function deliver(
		TransportInterface $from,
		SenderInterface $async,
		string $name = 'async',
		array $stamps = [],
	): void {
		$bus = new MessageBus([
			new FailedMessageProcessingMiddleware(),
			BareMiddleware::create(
				ClientFactory::create(Redis::shared()->dsn, ''),
				new Requirements(60, 0),
				new ServiceLocator(['async' => static fn () => $async]),
			),
			new HandleMessageMiddleware(new HandlersLocator(['*' => [fn () => $this->runs++]])),
		]);
		$events = new EventDispatcher();
		$events->addListener(WorkerMessageReceivedEvent::class, static fn ($event) => $event->addStamps(...$stamps));
		$events->addListener(WorkerRunningEvent::class, static fn ($event) => $event->getWorker()->stop());
		$events->addListener(WorkerMessageHandledEvent::class, function (WorkerMessageHandledEvent $event): void {
			$requeued = $event->getEnvelope()->last(RequeuedStamp::class);
			$this->outcomes[] = $requeued === null ? 'handled' : "requeued $requeued->lock";
		});
		(new Worker([$name => $from], $bus, $events))->run(['sleep' => 0]);
	}
}
