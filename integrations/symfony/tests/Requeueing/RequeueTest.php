<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing;

use Doctrine\DBAL\Connection;
use LogicException;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Common\Support\Report;
use RedisLock\Symfony\Messenger\ContentionStamp;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\BatchWork;
use RedisLock\Symfony\Tests\Fence\App\Codec;
use RedisLock\Symfony\Tests\Fence\App\FencedWork;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Redis;
use ReflectionProperty;
use RuntimeException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\TransportException;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;
use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/** A message whose handler has not run stays in its queue, with all of its retries. */
#[Group('fence')]
final class RequeueTest extends FenceTestCase
{
	private const LATER = ['min_delay' => 600, 'max_delay' => 600];

	private Shop $app;

	protected function tearDown(): void
	{
		Redis::shared()->command('CONFIG', 'SET', 'min-replicas-to-write', '0');
		unset($this->app);
		parent::tearDown();
	}

	public function testAFailureOfRedisUsesNoRetryAndDoesNotCountTowardsTheLimit(): void
	{
		$this->start(['limit' => 1]);
		$this->app->queue(self::failingOnce(), new LockStamp('a'));
		Redis::shared()->command('CONFIG', 'SET', 'min-replicas-to-write', '1');
		$this->assertSame(['handled', 'handled', 'handled'], [...$this->work(), ...$this->work(), ...$this->work()]);
		$line = $this->app->service('logger')->first('so it is requeued');
		$this->assertSame(['error', []], [$line['level'], $this->app->notes()]);

		Redis::shared()->command('CONFIG', 'SET', 'min-replicas-to-write', '0');
		$other = $this->hold();
		$this->assertSame(['handled'], $this->work());
		$other->release();
		$this->assertSame([['RuntimeException', 'handled'], ['done']], [$this->work(), $this->app->notes()]);
	}

	public function testARefusedCopyUsesNoRetry(): void
	{
		$this->start();
		$this->app->queue(self::failingOnce(), new LockStamp('a'));
		$other = $this->hold();
		Codec::$beforeEncode = static function () use ($other): never {
			Codec::$beforeEncode = null;
			$other->release();
			throw new TransportException('The disk is full.');
		};
		$this->assertSame(['TransportException', 'RuntimeException', 'handled'], $this->work());
	}

	public function testAWorkerThatCannotSendExitsBeforeItDeletesTheMessage(): void
	{
		$this->start(retries: 0);
		$this->app->queue(new Work(), new LockStamp('a'));
		$other = $this->hold();
		Codec::$beforeEncode = static fn () => throw new TransportException('The disk is full.');
		$this->assertInstanceOf(TransportException::class, $this->failureOf($this->work(...)));
		$this->assertSame([1], $this->app->column('SELECT COUNT(*) FROM messenger_messages'));
		$this->assertTrue($other->release());
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAWorkerWaitsIfItsSerializerCannotEncode(bool $hasRedisFailed): void
	{
		$this->start();
		$this->app->queue(new Work(self::record(...)), new LockStamp('a'));
		$other = $this->hold();
		Redis::shared()->command('CONFIG', 'SET', 'min-replicas-to-write', (string) (int) $hasRedisFailed);
		Codec::$beforeEncode = static function () use ($other): never {
			Redis::shared()->command('CONFIG', 'SET', 'min-replicas-to-write', '0');
			$other->release();
			throw new LogicException('It only decodes.');
		};
		$this->assertSame([['handled'], ['done']], [$this->work(), $this->app->notes()]);
		$this->assertNotNull($this->app->service('logger')->first('so the worker waits'));
	}

	public function testItDoesNotWaitForItsOwnBatch(): void
	{
		$this->start(retries: 0);
		$this->app->queue(new BatchWork(new Work(self::record(...))), new LockStamp('a'));
		$this->app->queue(new Work(), new LockStamp('a'));
		Codec::$beforeEncode = static fn () => throw new LogicException('It only decodes.');
		$this->assertSame([['handled', 'handled'], ['done']], [$this->work(), $this->app->notes()]);
	}

	public function testARequeuedMessageHasOnlyMessengersStampsAndKeepsItsCount(): void
	{
		$this->start(['limit' => 3]);
		$error = new ErrorDetailsStamp(RuntimeException::class, 7, 'An earlier failure.');
		// A worker of 1.9.3 has requeued it once.
		$this->app->queue(new FencedWork(), new ContentionStamp(1), $error);
		$other = $this->hold();
		$copies = [];
		Codec::$beforeEncode = static function (Envelope $copy) use (&$copies): void {
			$copies[] = $copy->withoutStampsOfType(NonSendableStampInterface::class);
		};
		$fates = [...$this->work(), ...$this->work(), ...$this->work()];
		$this->assertSame([['handled', 'handled', 'LockHeldElsewhereException'], 2], [$fates, count($copies)]);
		foreach ($copies as $copy) {
			$this->assertSame([], preg_grep('/^Symfony/', array_keys($copy->all()), PREG_GREP_INVERT));
			$this->assertEquals($error, $copy->last(ErrorDetailsStamp::class));
		}
		$this->assertTrue($other->release());
	}

	/** A worker of 1.9.3 has requeued it because the holder may be its own killed delivery. */
	public function testAMessageThatAnOldWorkerHasRequeuedIsNotDropped(): void
	{
		$this->start();
		$this->app->queue(new Work(self::record(...)), new LockStamp('a', dropIfHeld: true), new ContentionStamp(1));
		$other = $this->hold();
		$this->work();
		$this->assertSame([[], true], [$this->app->notes(), $other->release()]);
		$this->work();
		$this->assertSame(['done'], $this->app->notes());
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAHandlerWhoseDispatchIsRefusedIsNotRepeated(bool $isNested): void
	{
		$this->start();
		$work = new Work($this->recordAndDropAnOption(...));
		$this->app->queue($isNested ? new Work(fn () => $this->app->dispatch($work)) : $work);
		$this->assertSame([['IgnoredLockException'], ['done']], [$this->work(), $this->app->notes()]);
		$this->assertNotNull($this->app->service('logger')->first('will be sent to the failure transport'));
	}

	public function testWithoutAFailureTransportThatDispatchIsOnlyLogged(): void
	{
		(new ReflectionProperty(Report::class, 'made'))->setValue(null, []);
		$settings = ['messenger' => ['failure_transport' => null], 'redislock' => ['fence_writes' => false]];
		$this->app = $this->shop('sqlite', $settings);
		$this->app->queue(new Work($this->recordAndDropAnOption(...)));
		$this->assertSame([['handled', 'handled'], ['done']], [$this->work(), $this->app->notes()]);
		$this->assertNotNull($this->app->service('logger')->first('option ttl is ignored'));
	}

	private function recordAndDropAnOption(Connection $db): void
	{
		self::record($db);
		$this->app->queue(new FencedWork(), new LockStamp('a'));
	}

	private function start(array $messenger = [], int $retries = 1): void
	{
		$redislock = ['retry_for' => 0, 'messenger' => $messenger + self::LATER];
		$this->app = $this->shop('sqlite', ['retries' => $retries, 'redislock' => $redislock]);
	}

	/** Ends all delays, and runs a worker. */
	private function work(): array
	{
		$this->app->other->exec("UPDATE messenger_messages SET available_at = '2020-01-01 00:00:00'");
		return $this->app->consume();
	}

	private function hold(): object
	{
		$lock = $this->app->service(Client::class)->lock('a', 600.0);
		$this->assertNotNull($lock->acquire());
		return $lock;
	}

	private static function record(Connection $db): void
	{
		$db->insert('notes', ['body' => 'done']);
	}

	private static function failingOnce(): Work
	{
		$runs = 0;
		return new Work(static function (Connection $db) use (&$runs): void {
			if ($runs++ === 0) {
				throw new RuntimeException('it fails');
			}
			self::record($db);
		});
	}
}
