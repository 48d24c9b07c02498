<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\LostException;
use RedisLock\Mutex;
use RedisLock\Symfony\Config\IgnoredLockException;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Messenger\RequeuedStamp;
use RedisLock\Symfony\Tests\Fence\App\Entity\Counter;
use RedisLock\Symfony\Tests\Fence\App\ListWork;
use RedisLock\Symfony\Tests\Fence\App\OtherBatchWork;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Fence\App\BatchedList;
use RedisLock\Symfony\Tests\Fence\App\KeptList;
use RuntimeException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerMessageRetriedEvent;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\DispatchAfterCurrentBusStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/** The options, stamps and settings of a message with the locks "a" and "b". */
#[Group('fence')]
final class MessageListOptionsTest extends FenceTestCase
{
	private Shop $app;

	protected function tearDown(): void
	{
		unset($this->app);
		parent::tearDown();
	}

	#[TestWith(['a'])]
	#[TestWith(['b'])]
	public function testDropIfHeldDropsItIfAnyLockIsBusy(string $busy): void
	{
		$this->start();
		$rival = $this->hold($busy);
		$this->deliver(new #[Locked(['a', 'b'], dropIfHeld: true)] class ($this->fail(...)) extends Work {
		});
		$this->assertSame([[$busy], 0, true], [$this->held(), $this->queued(), $rival->isHeld()]);
	}

	public function testMinHoldKeepsAllLocksButOnlyAfterASuccess(): void
	{
		$this->start();
		$message = new #[Locked(['a', 'b'], minHold: 600)] class () extends Work {
		};
		$rival = $this->hold('b');
		$this->failureOf(fn () => $this->app->dispatch($message));
		$rival->release();
		$this->assertSame([], $this->held());
		$this->app->dispatch($message);
		$this->assertSame(['a', 'b'], $this->held());
	}

	#[TestWith([null, ['a', 'b']])]
	#[TestWith(['a', ['a']])]
	#[TestWith(['b', ['b']])]
	public function testARetryGetsAllItsKeptLocksOrHoldsNone(?string $taken, array $heldAfterRetry): void
	{
		$client = $this->start();
		$seen = [];
		$rival = null;
		$this->listen(WorkerMessageRetriedEvent::class, function () use ($client, $taken, &$seen, &$rival): void {
			$seen[] = $this->held();
			if ($taken !== null) {
				$client->forceRelease($taken);
				$rival = $this->hold($taken);
			}
		});
		$this->app->queue(new KeptList(function () use (&$seen): void {
			$seen[] = $seen === [] ? throw new RuntimeException('The first attempt') : $this->held();
		}));
		$this->assertSame(['RuntimeException', 'handled'], $this->app->consume());
		$this->assertSame([['a', 'b'], $heldAfterRetry], [...$seen, ...$taken === null ? [] : [$this->held()]]);
		$this->assertSame((int) ($taken !== null), $this->queued());
	}

	public function testItsLastFailureFreesAllKeptLocks(): void
	{
		$this->start();
		$this->app->queue(new KeptList(static fn () => throw new RuntimeException()));
		$this->assertSame([['RuntimeException', 'RuntimeException'], []], [$this->app->consume(), $this->held()]);
	}

	public function testABatchIsProcessedBeforeAMessageThatSharesALock(): void
	{
		$this->start();
		$seen = [];
		$work = new Work(function () use (&$seen): void {
			$seen[] = $this->held();
		});
		$this->app->queue(new BatchedList($work, ['a', 'b']));
		$this->app->queue(new BatchedList($work, ['c', 'b']));
		$this->assertSame(['handled', 'handled'], $this->app->consume());
		$this->assertSame([[['a', 'b'], ['b', 'c']], [], 0], [$seen, $this->held(), $this->queued()]);
	}

	public function testEachBatchThatHoldsOneOfItsLocksIsProcessedBeforeIt(): void
	{
		$this->start();
		$seen = [];
		$note = static function () use (&$seen): void {
			$seen[] = 'batch';
		};
		$this->app->queue(new BatchedList(new Work($note), ['a']));
		$this->app->queue(new OtherBatchWork(new Work($note)), Shop::stamp('b'));
		$this->app->queue(new ListWork(static function () use (&$seen): void {
			$seen[] = 'list';
		}));
		$this->app->consume();
		$this->assertSame([['batch', 'batch', 'list'], [], 0], [$seen, $this->held(), $this->queued()]);
		$this->assertNull($this->app->service('logger')->first('was requeued'));
	}

	public function testAFailingBatchKeepsWhatAnEarlierOneLeftForItsListener(): void
	{
		$this->start();
		$flush = fn () => $this->app->entities->flush();
		$this->app->service('event_dispatcher')->addListener(WorkerMessageHandledEvent::class, $flush, 1000);
		$counting = new Work(fn () => $this->app->entities->find(Counter::class, 1)->n++);
		$this->app->queue(new BatchedList($counting, ['a']));
		$failing = new Work(static fn () => throw new RuntimeException('broken'));
		$this->app->queue(new OtherBatchWork($failing), Shop::stamp('b'));
		$this->app->queue(new ListWork());
		$this->assertContains('handled', $this->app->consume());
		$this->assertSame([[1, 0], []], [$this->app->counters(), $this->held()]);
	}

	public function testABatchReleasesTheFirstLockLast(): void
	{
		$this->start();
		$this->app->queue(new BatchedList(new Work(), ['a', 'b', 'c']));
		$this->app->consume();
		$this->assertSame(['c', 'b', 'a'], $this->loggedAsUsed());
	}

	public function testALockThatWasOnlyTriedIsNotLoggedAsUsed(): void
	{
		$this->start();
		$rival = $this->hold('b');
		$this->deliver(new ListWork());
		$this->assertSame([], $this->loggedAsUsed());
		$rival->release();
		$this->deliver(new ListWork());
		$this->assertSame(['b', 'a'], $this->loggedAsUsed());
	}

	public function testABatchIsFencedByEachLockOfEachMessage(): void
	{
		$this->start(['retries' => 0]);
		$this->app->queue(new BatchedList(new Work(), ['a', 'b']));
		$write = fn () => [$this->app->overtake('b'), $this->app->db->executeStatement('UPDATE counters SET n = 1')];
		$this->app->queue(new BatchedList(new Work($write), ['c']));
		$this->assertContains('StaleFenceException', $this->app->consume());
		$this->assertSame([0, 0], $this->app->counters());
	}

	public function testEntitiesFromBeforeTheLocksAreReloaded(): void
	{
		$this->start();
		$counter = $this->app->entities->find(Counter::class, 2);
		$this->app->other->exec('UPDATE counters SET n = 5');
		$this->app->dispatch(new ListWork(fn () => [$counter->n++, $this->app->entities->flush()]));
		$this->assertSame([5, 6], $this->app->counters());
	}

	public function testReadingAFencingTokenChecksAllLocks(): void
	{
		$client = $this->start(['fenced' => true]);
		$rival = null;
		$work = function (MessageLock $a) use ($client, &$rival): void {
			$client->forceRelease('b');
			$rival = $this->hold('b');
			$this->assertFalse($a->renew());
			$this->fail("The callback has gone on with the token $a->fence.");
		};
		$problem = $this->failureOf(fn () => $this->app->service('fenced')->run(['a', 'b'], $work));
		$this->assertSame([LostException::class, ['b']], [$problem::class, $this->held()]);
		$this->assertStringContainsString('"b"', $problem->getMessage());
	}

	#[TestWith(['limit'])]
	#[TestWith(['run'])]
	#[TestWith(['synchronous'])]
	#[TestWith(['deferred'])]
	public function testAFailedMessageNamesItsBusyLock(string $way): void
	{
		$this->start(['fenced' => true, 'retries' => 0, 'redislock' => ['messenger' => ['limit' => 0]]]);
		$rival = $this->hold('b');
		$run = fn () => $this->app->service('fenced')->run(['a', 'b'], $this->fail(...), wait: 0);
		$errors = [];
		$this->listen(WorkerMessageFailedEvent::class, static function ($event) use (&$errors): void {
			$errors[] = $event->getThrowable()->getMessage();
		});
		$this->app->queue(match ($way) {
			'limit' => new ListWork(),
			'run' => new Work($run),
			'synchronous' => new Work(fn () => $this->app->dispatch(new ListWork())),
			'deferred' => new Work(fn () => $this->app->dispatch(new ListWork(), new DispatchAfterCurrentBusStamp())),
		});
		$this->app->consume();
		$this->assertCount(1, $errors);
		$this->assertStringContainsString('The lock\'s name is "b".', $errors[0]);

		foreach ([$run, fn () => $this->app->dispatch(new ListWork())] as $request) {
			$problem = $this->failureOf($request);
			$this->assertSame(['b', false], [$problem->lock, str_contains($problem->getMessage(), '"b"')]);
		}
		$rival->release();
	}

	#[TestWith([false], 'of the sender')]
	#[TestWith([true], 'of a middleware after the lock')]
	public function testALockStampIsRefusedBeforeItIsQueued(bool $isLate): void
	{
		$this->start(['middleware' => ['outer']]);
		$stamp = new LockStamp('a', ttl: 3600);
		$this->app->service('outer')->around = static fn (Envelope $sent, Closure $next) => $next($sent->with($stamp));
		$problem = $this->failureOf(fn () => $this->app->queue(new ListWork(), ...$isLate ? [] : [$stamp]));
		$this->assertSame([IgnoredLockException::class, 0], [$problem::class, $this->queued()]);
		$this->assertStringContainsString('Dispatch the message without the stamp', $problem->getMessage());
	}

	public function testAMessageThatWasQueuedWithALockStampNeitherRunsNorFails(): void
	{
		$this->start();
		$envelope = $this->deliver(new ListWork($this->fail(...)), new LockStamp('a', ttl: 3600));
		$this->assertSame([true, 1], [$envelope->last(RequeuedStamp::class) !== null, $this->queued()]);
		$line = $this->app->service('logger')->first('cannot be handled under its lock');
		$this->assertStringContainsString('withoutAll(LockStamp::class)', $line['context']['problem']);
	}

	public function testSuchAMessageRunsUnderItsListOnceAMiddlewareRemovesTheStamp(): void
	{
		$this->start(['middleware' => ['outer', 'redislock.messenger_middleware']]);
		$this->app->service('outer')->around = static fn (Envelope $envelope, Closure $next) =>
			$next($envelope->withoutAll(LockStamp::class));
		$seen = null;
		$this->deliver(new ListWork(function () use (&$seen): void {
			$seen = $this->held();
		}), new LockStamp('a', ttl: 3600));
		$this->assertSame([['a', 'b'], 0], [$seen, $this->queued()]);
	}

	public function testALockStampRefusesAnArrayWithTheRemedy(): void
	{
		$this->expectExceptionMessage('list their names in #[Locked]');
		new LockStamp(['a']);
	}

	private function loggedAsUsed(): array
	{
		$isUse = static fn (array $line): bool => str_contains($line['message'], 'held {hold_ms} ms');
		$lines = array_filter($this->app->service('logger')->lines, $isUse);
		return array_column(array_column($lines, 'context'), 'lock');
	}

	private function start(array $settings = []): Client
	{
		$settings = array_merge_recursive($settings, ['redislock' => ['messenger' => ['min_delay' => 30]]]);
		$this->app = $this->shop('sqlite', $settings);
		return $this->app->service(Client::class);
	}

	private function hold(string $name): Mutex
	{
		$lock = $this->app->service(Client::class)->lock($name, 600);
		$this->assertNotNull($lock->acquire());
		return $lock;
	}

	private function deliver(object $message, object ...$stamps): Envelope
	{
		return $this->app->dispatch($message, new ReceivedStamp('async'), new ConsumedByWorkerStamp(), ...$stamps);
	}

	private function listen(string $event, Closure $listener): void
	{
		$this->app->service('event_dispatcher')->addListener($event, $listener, -1000);
	}

	private function held(): array
	{
		$isHeld = fn (string $name): bool => $this->app->service(Client::class)->inspect($name)['held'];
		return array_values(array_filter(['a', 'b', 'c'], $isHeld));
	}

	private function queued(): int
	{
		return count($this->app->column('SELECT id FROM messenger_messages'));
	}
}
