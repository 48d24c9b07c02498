<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\RequeuedStamp;
use RedisLock\Symfony\Tests\Stop\Kernel;
use RedisLock\Symfony\Tests\Support\Log;
use RedisLock\Symfony\Tests\Support\Redis;
use stdClass;
use Symfony\Component\Messenger\Bridge\Beanstalkd\Transport\BeanstalkdReceivedStamp;
use Symfony\Component\Messenger\Bridge\Redis\Transport\RedisReceivedStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\MessageBusInterface;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Messenger\Worker;

/** A message finds its lock held by a message with the same class and ID. */
final class RedeliveryTest extends TestCase
{
	private Kernel $app;

	protected function setUp(): void
	{
		if (!class_exists(RedisReceivedStamp::class)) {
			require __DIR__ . '/../Support/redis-stamp.php';
		}
		if (!class_exists(BeanstalkdReceivedStamp::class)) {
			require __DIR__ . '/../Support/beanstalkd-stamp.php';
		}
	}

	public function testDropIfHeldRecognizesTheIdInATransportsOwnStamp(): void
	{
		$this->boot();
		foreach ([RedisReceivedStamp::class, BeanstalkdReceivedStamp::class] as $class) {
			foreach (['5-0' => true, '5-1' => false] as $id => $isKept) {
				$stamps = [new LockStamp('again', dropIfHeld: true), new $class($id)];
				$result = $this->deliver(new Envelope(new stdClass(), $stamps), 'tasks', 'stdClass 5-0');
				$this->assertSame($isKept, $result->last(RequeuedStamp::class) !== null, $class);
			}
		}
	}

	public function testOnlyARedeliveryCausesAWarning(): void
	{
		$this->boot(['framework' => ['messenger' => ['transports' => ['other' => 'in-memory://']]]]);
		$warns = function (string $holder, object ...$stamps): bool {
			$this->deliver(new Envelope(new stdClass(), [new LockStamp('again'), ...$stamps]), 'tasks', $holder);
			return $this->hasWarned();
		};
		$entry = new RedisReceivedStamp('5-0');
		$this->assertTrue($warns('stdClass 5-0', $entry));
		$this->assertFalse($warns('stdClass 5-1', $entry), 'another message');
		$this->assertFalse($warns('stdClass 5-0', $entry, new TransportNamesStamp(['tasks', 'other'])), 'two streams');
		$this->assertFalse($warns('stdClass 5-0', $entry, new TransportNamesStamp(['removed'])), 'an invalid route');
		$this->assertTrue($warns('stdClass 5', new TransportMessageIdStamp(5)), 'a decorated transport');
		$this->assertFalse($warns('stdClass'), 'no ID');
	}

	#[TestWith([1, true, 1])]
	#[TestWith([3600, false, 2])]
	#[TestWith([1, true, 1, [new SentToFailureTransportStamp('tasks')]], 'in the failure transport')]
	#[TestWith([1, true, 1, [new LockStamp('again', wait: 30.0)]], 'it does not wait for itself')]
	public function testADoctrineRowIsLeftToAHolderAsOldAsTheTimeout(
		int $timeout,
		bool $warns,
		int $row,
		array $stamps = [],
	): void {
		$this->boot([
			'redislock' => ['fence_writes' => false],
			'doctrine' => ['dbal' => ['driver' => 'pdo_sqlite', 'memory' => true]],
			'framework' => ['messenger' => ['transports' => ['db' => "doctrine://default?redeliver_timeout=$timeout"]]],
		], 'messenger.transport.db');
		$transport = $this->app->get('messenger.transport.db');
		$transport->send(new Envelope(new stdClass(), [new LockStamp('again'), ...$stamps]));
		// This bus discards the result, as a decorator may.
		$bus = $this->createStub(MessageBusInterface::class);
		$worker = new Worker(['db' => $transport], $bus);
		$bus->method('dispatch')->willReturnCallback(function (Envelope $envelope) use ($worker): Envelope {
			$worker->stop();
			$this->deliver($envelope, 'db', 'stdClass 1');
			return $envelope;
		});
		Redis::shared()->command('CONFIG', 'RESETSTAT');
		$worker->run();
		$rows = $this->app->get('database_connection')->fetchFirstColumn('SELECT id FROM messenger_messages');
		$this->assertSame([$warns, [$row]], [$this->hasWarned(), $rows]);
		$this->assertStringNotContainsString('blpop', Redis::shared()->command('INFO', 'commandstats'));
	}

	private function hasWarned(): bool
	{
		return ($this->app->get('logger')->first('was delivered again')['level'] ?? null) === 'warning';
	}

	private function deliver(Envelope $envelope, string $transport, string $holder): Envelope
	{
		$lock = $this->app->get(Client::class)->lock('again', 600.0, label: $holder);
		$this->assertNotNull($lock->acquire());
		$this->app->get('logger')->lines = [];
		try {
			$received = [new ReceivedStamp($transport), new ConsumedByWorkerStamp()];
			return $this->app->get('messenger.default_bus')->dispatch($envelope, $received);
		} finally {
			$lock->release();
		}
	}

	private function boot(array $config = [], string ...$public): void
	{
		$log = static fn ($container) => $container->register('logger', Log::class);
		$this->app = new Kernel($config + ['redislock' => []], [Client::class, 'logger', ...$public], $log);
	}
}
