<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Waiting;

use Closure;
use DomainException;
use Fiber;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Stop\Task;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Clock\MockClock;
use Symfony\Component\EventDispatcher\EventDispatcher;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Message\RedispatchMessage;
use Symfony\Component\Messenger\Worker;
use Symfony\Component\Scheduler\Generator\MessageGenerator;
use Symfony\Component\Scheduler\Messenger\SchedulerTransport;
use Symfony\Component\Scheduler\RecurringMessage;
use Symfony\Component\Scheduler\Schedule;
use Symfony\Component\Scheduler\Trigger\CallbackMessageProvider;

/** A Scheduler message whose lock is busy runs later, and on one server only. */
#[Group('scheduler')]
final class ScheduledMessageTest extends WaitingTestCase
{
	/** @var list<string> */
	private array $events = [];

	#[TestWith([0.0, false], 'a lock without a label')]
	#[TestWith([0.0, Task::class], 'a killed run, or a synchronous message')]
	#[TestWith([60.0, 'a request'], 'minHold')]
	#[TestWith([60.0, Task::class], 'minHold after a killed run')]
	public function testItRunsOnceTheLockIsFree(float $minHold, string|false $holder): void
	{
		$other = $this->hold($holder);
		$worker = $this->due(0, new LockStamp('report', minHold: $minHold));
		$this->assertSame([], $this->events);
		$other->release();
		$worker->resume();
		$this->assertSame(['0 runs'], $this->events);
	}

	public function testSoDoesOneThatIsRedispatchedToSync(): void
	{
		$other = $this->hold();
		$worker = $this->due(0, via: 'sync');
		$other->release();
		$worker->resume();
		$this->assertSame(['0 runs'], $this->events);
	}

	public function testOneOfTwoWaitingServersMakesEachRun(): void
	{
		foreach ([[0, 1], [1, 0]] as $order) {
			$other = $this->hold();
			$workers = [$this->due(0), $this->due(1)];
			$other->release();
			array_map(static fn (int $server) => $workers[$server]->resume(), $order);
		}
		$this->assertSame(['0 runs', '1 skips', '1 runs', '0 skips'], $this->events);
	}

	#[TestWith(['default', false, ['0 runs', '1 skips']])]
	#[TestWith(['default', true, ['0 runs', '0 fails', '1 skips']], 'a failed run is not repeated')]
	#[TestWith(['another', false, ['0 runs', '1 runs']], 'another schedule has its own run')]
	public function testASecondServerArrivesDuringTheRun(string $schedule, bool $fails, array $events): void
	{
		$first = $this->due(0, work: static function () use ($fails): void {
			Fiber::suspend();
			if ($fails) {
				throw new DomainException();
			}
		});
		$second = $this->due(1, schedule: $schedule);
		$first->resume();
		$second->resume();
		$this->assertSame($events, $this->events);
	}

	public function testAWaitingRunSurvivesARedisThatLosesItsData(): void
	{
		$this->due(0);
		$other = $this->hold();
		$worker = $this->due(0);
		Redis::shared()->command('FLUSHALL');
		$worker->resume();
		$this->assertSame([['0 runs', '0 runs'], false], [$this->events, $other->release()]);
	}

	public function testMinHoldAndDropIfHeldStillSkipARun(): void
	{
		$this->due(0, new LockStamp('report', minHold: 60.0));
		$late = $this->due(1, new LockStamp('report', minHold: 60.0));
		$dropped = $this->due(1, new LockStamp('report', dropIfHeld: true));
		$this->assertSame(['0 runs', '1 skips'], $this->events);
		$this->assertSame([true, true], [$late->isTerminated(), $dropped->isTerminated()]);
	}

	public function testARunWithAListIsOnlySkippedAfterOneWithTheSameList(): void
	{
		$this->due(0, ['report', 'shop:1']);
		$this->due(1, ['report', 'shop:1']);
		$other = $this->due(1, ['report', 'shop:2']);
		$this->assertSame(['0 runs', '1 skips'], $this->events);
		self::server(0)->get(Client::class)->forceRelease('report');
		$other->resume();
		$this->assertSame(['0 runs', '1 skips', '1 runs'], $this->events);
	}

	/** Starts a server's Scheduler worker at the moment when its task is due. */
	private function due(
		int $server,
		LockStamp|array $lock = new LockStamp('report'),
		?Closure $work = null,
		string $schedule = 'default',
		?string $via = null,
	): Fiber {
		$run = function () use ($server, $work): void {
			$this->events[] = "$server runs";
			$work?->__invoke();
		};
		$message = is_array($lock) ? new HeldListTask($run, $lock) : new Envelope(new Task($run), [$lock]);
		$message = $via === null ? $message : new RedispatchMessage($message, $via);
		$messages = new CallbackMessageProvider(static fn (): array => [$message]);
		$tasks = (new Schedule())->add(RecurringMessage::every('1 hour', $messages));
		$transport = new SchedulerTransport(new MessageGenerator($tasks, $schedule, $clock = new MockClock()));
		$this->assertSame([], [...$transport->get()]);
		$clock->sleep(3600);

		$events = new EventDispatcher();
		$events->addListener(WorkerRunningEvent::class, static fn ($event) => $event->getWorker()->stop());
		$events->addListener(WorkerMessageFailedEvent::class, function ($event) use ($server): void {
			$isSkipped = $event->getThrowable() instanceof LockHeldElsewhereException;
			$this->events[] = $isSkipped ? "$server skips" : "$server fails";
		});
		$bus = self::server($server)->get('messenger.default_bus');
		return self::start((new Worker(["scheduler_$schedule" => $transport], $bus, $events))->run(...));
	}
}
