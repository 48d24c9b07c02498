<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Transports;

use LogicException;
use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Tests\Fence\App\Codec;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\RabbitMq;
use Symfony\Component\Messenger\Bridge\Amqp\Transport\AmqpStamp;
use Symfony\Component\Messenger\Bridge\Amqp\Transport\Connection;

/** Each type of exchange has two queues. The worker reads one, and the other must get each message once. */
#[Group('rabbitmq')]
final class RabbitMqTest extends TransportTestCase
{
	private const BINDINGS = [
		'direct' => ['binding_keys' => ['order.paid']],
		'topic' => ['binding_keys' => ['order.*']],
		'fanout' => [],
		'headers' => ['binding_arguments' => ['x-match' => 'all', 'kind' => 'order']],
	];

	private static RabbitMq $broker;

	public static function setUpBeforeClass(): void
	{
		(require Shop::autoloader())->addPsr4('Symfony\Component\Messenger\Bridge\Amqp\\', getenv('AMQP_BRIDGE'));
		self::$broker = new RabbitMq();
		foreach (self::names() as $type) {
			self::connect($type, "$type-own", "$type-other")->setup();
		}
	}

	public static function tearDownAfterClass(): void
	{
		self::$broker->stop();
	}

	protected function tearDown(): void
	{
		foreach (self::names() as $type) {
			self::connect($type, "$type-own", "$type-other")->purgeQueues();
		}
		parent::tearDown();
	}

	public function testAFailedMessageThatFindsItsLockHeldStaysInTheFailureTransport(): void
	{
		$this->start(settings: ['limit' => 1]);
		$other = $this->hold('a');
		$this->send('a', 'direct', 'plain', false, false);
		$this->work('direct', fn (): bool => $this->failed() === 1);
		$this->work('failed', fn (): bool => $this->logged('was requeued', 1) >= 3);
		$this->assertSame(1, $this->failed());
		$other->release();
		$this->work('failed', fn (): bool => $this->app->notes() === ['a']);
	}

	public function testAWorkerWaitsForTheLockIfItsSerializerCannotEncode(): void
	{
		$this->start();
		$other = $this->hold('a');
		$this->send('a', 'direct', 'plain', false, true);
		Codec::$beforeEncode = static function () use ($other): never {
			$other->release();
			throw new LogicException('It only decodes.');
		};
		$this->work('direct', fn (): bool => $this->app->notes() === ['a']);
		$this->assertSame([0, 0], [$this->failed(), self::connect('direct', 'direct-own')->countMessagesInQueues()]);
	}

	protected static function names(): array
	{
		return array_keys(self::BINDINGS);
	}

	protected function transports(): array
	{
		$transports = [];
		foreach (self::names() as $type) {
			$transports[$type] = [
				'dsn' => self::$broker->dsn,
				'serializer' => 'codec',
				'options' => self::options($type, "$type-own", "$type-other"),
				'retry_strategy' => ['max_retries' => 1, 'delay' => 10, 'multiplier' => 1],
			];
		}
		return $transports;
	}

	protected function stamps(): array
	{
		return [new AmqpStamp('order.paid', attributes: ['headers' => ['kind' => 'order']])];
	}

	protected function workerOptions(string $transport): array
	{
		return $transport === 'failed' ? [] : ['queues' => ["$transport-own"]];
	}

	protected function assertNoCopies(string $transport): void
	{
		$this->assertSame(0, self::connect($transport, "$transport-own")->countMessagesInQueues());
		$this->assertSame(3, self::connect($transport, "$transport-other")->countMessagesInQueues());
	}

	private static function connect(string $type, string ...$queues): Connection
	{
		return Connection::fromDsn(self::$broker->dsn, self::options($type, ...$queues));
	}

	/** @return array<string, mixed> */
	private static function options(string $type, string ...$queues): array
	{
		return [
			'exchange' => ['name' => "shop-$type", 'type' => $type],
			'queues' => array_fill_keys($queues, self::BINDINGS[$type]),
			'confirm_timeout' => 60,
		];
	}
}
