<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use PHPUnit\Framework\TestCase;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Stop\Kernel;
use RedisLock\Symfony\Tests\Stop\Task;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Messenger\Bridge\Redis\Transport\RedisReceivedStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;

/** Two workers receive the same entry, as they do from a Redis stream if they share a consumer name. */
final class StreamEntriesTest extends TestCase
{
	private Kernel $first;
	private Kernel $second;

	protected function setUp(): void
	{
		if (!class_exists(RedisReceivedStamp::class)) {
			require __DIR__ . '/../Support/redis-stamp.php';
		}
		Redis::shared()->command('FLUSHALL');
		$this->first = new Kernel(['redislock' => []]);
		$this->second = new Kernel(['redislock' => []]);
	}

	public function testTheSecondWorkerLeavesTheEntryAlone(): void
	{
		$runs = 0;
		$entry = self::entry('5-0', function () use (&$runs, &$entry): void {
			if (++$runs === 1) {
				$this->assertSame(['copies' => 0, 'settled' => 0], self::deliver($this->second, $entry));
			}
		});
		$this->assertSame(['copies' => 0, 'settled' => 1], self::deliver($this->first, $entry));
		$late = self::deliver($this->second, $entry);
		$this->assertSame(['copies' => 0, 'settled' => 0], $late, 'it has read the entry before the acknowledgement');
		$this->assertSame([1, []], [$runs, $this->first->get('messenger.transport.tasks')->getRejected()]);
	}

	public function testAnotherEntryWithTheSameLockIsRequeued(): void
	{
		$entry = self::entry('5-0', function () use (&$outcome): void {
			$outcome = self::deliver($this->second, self::entry('5-1', static fn () => null));
		});
		self::deliver($this->first, $entry);
		$this->assertSame(['copies' => 1, 'settled' => 1], $outcome);
	}

	public function testAnEntryWithoutALockCostsNothing(): void
	{
		$entry = self::entry('5-0', static fn () => null)->withoutAll(LockStamp::class);
		$this->assertSame(['copies' => 0, 'settled' => 1], self::deliver($this->first, $entry));
		$this->assertSame('0', Redis::shared()->command('DBSIZE'));
	}

	private static function entry(string $id, callable $work): Envelope
	{
		return new Envelope(new Task($work), [new LockStamp('stream'), new RedisReceivedStamp($id)]);
	}

	/** @return array{copies: int, settled: int} what the worker has done to its transport */
	private static function deliver(Kernel $app, Envelope $entry): array
	{
		$transport = $app->get('messenger.transport.tasks');
		$transport->reset();
		$transport->send($entry);
		$stop = static fn (WorkerRunningEvent $event) => $event->getWorker()->stop();
		$app->get('event_dispatcher')->addListener(WorkerRunningEvent::class, $stop);
		$app->work();
		return [
			'copies' => count($transport->getSent()) - 1,
			'settled' => count([...$transport->getAcknowledged(), ...$transport->getRejected()]),
		];
	}
}
