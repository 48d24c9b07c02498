<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Waiting;

use Fiber;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Stop\Task;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;

/** A handler outlasts the visibility timeout, so its transport gives the same message to a second worker. */
final class SlowHandlerTest extends WaitingTestCase
{
	private int $lastId = 0;

	#[TestWith([true, 3])]
	#[TestWith([false, 4], 'the transport has no lasting IDs')]
	public function testItEnds(bool $hasIds, int $expectedRuns): void
	{
		$runs = 0;
		$slow = new Task(static function () use (&$runs): void {
			$runs++;
			Fiber::suspend();
		});
		$queue = [new Envelope($slow, [new LockStamp('report')])];
		while ($queue !== [] && $runs < 10) {
			$message = $hasIds ? $this->withNewId(array_shift($queue)) : array_shift($queue);
			$workers = [self::deliver(0, $message), self::deliver(1, $message)];
			foreach ($workers as $worker) {
				while (!$worker->isTerminated()) {
					$worker->resume();
				}
			}
			array_push($queue, ...self::takeCopies(0), ...self::takeCopies(1));
		}
		$this->assertSame([$expectedRuns, []], [$runs, $queue]);
	}

	public function testTheCopyOfAKilledWorkersMessageDoesNotBlockAWorker(): void
	{
		$killed = $this->hold(Task::class . ' 1');
		$message = new Envelope(Task::handler(), [new LockStamp('report')]);
		for ($delivery = 1; $delivery <= 3; $delivery++) {
			$this->assertTrue(self::deliver(0, $this->withNewId($message))->isTerminated());
			[$message] = self::takeCopies(0);
		}
		$this->assertTrue($killed->release());
	}

	private function withNewId(Envelope $message): Envelope
	{
		return $message->with(new TransportMessageIdStamp(++$this->lastId));
	}

	private static function deliver(int $server, Envelope $message): Fiber
	{
		$bus = self::server($server)->get('messenger.default_bus');
		$received = [new ReceivedStamp('tasks'), new ConsumedByWorkerStamp()];
		return self::start(static fn () => $bus->dispatch($message, $received));
	}

	/** @return list<Envelope> */
	private static function takeCopies(int $server): array
	{
		$transport = self::server($server)->get('messenger.transport.tasks');
		$copies = $transport->getSent();
		$transport->reset();
		return array_map(static fn (Envelope $copy) => $copy->withoutAll(TransportMessageIdStamp::class), $copies);
	}
}
