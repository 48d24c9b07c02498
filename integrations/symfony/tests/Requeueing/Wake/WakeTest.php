<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Requeueing\SnoozedStamp;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;
use RuntimeException;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Event\ConsoleTerminateEvent;
use Symfony\Component\Console\Input\StringInput;
use Symfony\Component\Console\Output\NullOutput;
use Symfony\Component\HttpFoundation\Request;
use Symfony\Component\HttpFoundation\Response;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Stamp\DelayStamp;

/** Which messages a release wakes. The group also runs on DBAL 3. */
#[Group('fence')]
final class WakeTest extends WakeTestCase
{
	public static function queues(): iterable
	{
		foreach (array_keys(Shop::drivers()) as $driver) {
			yield "$driver, PHP" => [$driver, 'php'];
			yield "$driver, JSON" => [$driver, 'json'];
		}
	}

	#[DataProvider('queues')]
	public function testEachReleaseWakesOneMessageOfItsLock(string $driver, string $queue): void
	{
		$app = $this->start($driver);
		$this->snooze($app, ['another lock'], $queue, 'ab');
		$this->snooze($app, ['A', 'B', 'C'], $queue);
		$app->send('holder', $queue);
		$app->consume($queue, 1);
		$this->assertSame(1, $app->service("messenger.transport.$queue")->getMessageCount());
		$this->assertSame(3, $app->consume($queue));
		$this->assertEqualsCanonicalizing(['holder', 'A', 'B', 'C'], $app->probe->handled);
		$this->assertQueued(1);
	}

	#[DataProvider('queues')]
	public function testOtherDelaysStay(string $driver, string $queue): void
	{
		$app = $this->start($driver);
		$app->probe->during = array_fill_keys(['due', 'woken'], static fn () => throw new RuntimeException('Retry'));
		$this->snooze($app, ['due'], $queue);
		$this->endDelays();
		$app->consume($queue);
		$this->snooze($app, ['woken'], $queue);
		$app->send('scheduled', $queue, new LockStamp('a'), new DelayStamp(500_000));
		$app->send('holder', $queue);
		$this->assertSame(2, $app->consume($queue));
		$this->assertSame([[], ['holder']], [$app->probe->during, $app->probe->handled]);
		$this->assertQueued(3);
	}

	public static function holders(): iterable
	{
		$reject = static fn () => throw new UnrecoverableMessageHandlingException();
		yield 'fenced' => [new LockStamp('a', fenceWrites: true)];
		yield 'waiting' => [new LockStamp('a', wait: 5.0)];
		yield 'dropping' => [new LockStamp('a', dropIfHeld: true)];
		yield 'not renewed' => [new LockStamp('a', renewFor: 0.0)];
		yield 'a number' => [new LockStamp('7')];
		yield 'special characters' => [new LockStamp('100%_"é\\\'')];
		yield 'failed' => [new LockStamp('a', minHold: 300.0), $reject];
		yield 'kept, without a retry' => [new LockStamp('a', keepForRetry: true), $reject];
		yield 'lost' => [new LockStamp('a'), static fn (Client $client) => $client->forceRelease('a')];
	}

	#[DataProvider('holders')]
	public function testEachKindOfHolderWakesFromAnotherTransport(LockStamp $stamp, ?callable $handler = null): void
	{
		$app = $this->start();
		$this->snooze($app, ['A'], 'php', $stamp->name);
		$holder = $this->another();
		if ($handler !== null) {
			$holder->probe->during['holder'] = static fn () => $handler($app->service(Client::class));
		}
		$holder->send('holder', 'memory', $stamp);
		$holder->consume('memory', 1);
		$app->consume();
		$this->assertSame(['A'], $app->probe->handled);
	}

	public function testALockThatIsKeptForARetryWakesNothing(): void
	{
		$app = $this->start();
		$this->snooze($app, ['A']);
		$app->probe->during['holder'] = static fn () => throw new RuntimeException('Retry');
		$app->send('holder', 'php', new LockStamp('a', keepForRetry: true));
		$this->assertSame(1, $app->consume());
		$this->assertQueued(2);
	}

	public function testAMinimumHoldWakesAMessageForItsEnd(): void
	{
		$app = $this->start();
		$this->snooze($app, ['A']);
		$app->send('holder', 'php', new LockStamp('a', minHold: 300.0));
		$began = time();
		$this->assertSame(1, $app->consume());
		$due = strtotime($app->db->fetchOne('SELECT available_at FROM tasks') . ' UTC');
		$this->assertContains($due - 300, range($began, time() + 1));
	}

	public function testASynchronousMessageWakesAtTheEndOfItsRequestOrCommand(): void
	{
		$app = $this->start();
		$this->snooze($app, ['A', 'B', 'C']);
		$ready = $app->service('messenger.transport.php')->getMessageCount(...);
		$sender = $this->another();
		$sender->db->transactional(function () use ($sender): void {
			$sender->send('in an open transaction', 'sync');
			$sender->terminate(new Request(), new Response());
			$this->assertSame([], $sender->probe->statements);
			$sender->send('request', 'sync');
		});
		$this->assertSame(0, $ready());
		$sender->terminate(new Request(), new Response());
		$this->assertSame(1, $ready());
		$sender->send('command', 'sync');
		$end = new ConsoleTerminateEvent(new Command('import'), new StringInput(''), new NullOutput(), 0);
		$sender->service('event_dispatcher')->dispatch($end, 'console.terminate');
		$this->assertSame(2, $ready());
	}

	public function testAListeningWorkerIsNotified(): void
	{
		$app = $this->start();
		$this->snooze($app, ['A'], 'listening');
		$this->assertSame(0, $app->consume('listening'));
		$this->assertContains('LISTEN "tasks"', $app->probe->statements);
		$holder = $this->another();
		$holder->send('holder');
		$holder->consume();
		// Since Messenger 8.1, a worker that starts reads its queue even without a notification.
		$this->assertContains('SELECT pg_notify(?, ?)', $holder->probe->statements);
		Eventually::true('the message arrives', static fn (): bool => $app->consume('listening') > 0);
		$this->assertSame(['A'], $app->probe->handled);
	}

	/** PostgreSQL sends no notification when a delay ends, and Symfony's own interval is a minute. */
	#[TestWith(['defaults'])]
	#[TestWith(['hasty'])]
	public function testAMessageThatBecomesDueAsTheWorkerGoesIdleIsFound(string $queue): void
	{
		$app = $this->start();
		$app->send('A');
		$becomeDue = static fn () => $app->db->executeStatement('UPDATE tasks SET queue_name = ?', [$queue]);
		$app->service('event_dispatcher')->addListener(WorkerRunningEvent::class, $becomeDue, 10);
		$began = hrtime(true);
		Eventually::true('the message arrives', static fn (): bool => $app->consume($queue, 1) > 0);
		$this->assertSame(['A'], $app->probe->handled);
		$this->assertLessThan(50.0, (hrtime(true) - $began) / 1e9);
	}

	public function testAMessageThatIsWokenInVainComesNoCloserToTheLimit(): void
	{
		$app = $this->start();
		$this->snooze($app, ['A']);
		for ($round = 0; $round < 3; $round++) {
			$app->send('holder');
			$app->consume(limit: 1);
			$lock = $this->hold();
			$this->assertSame(1, $app->consume());
			$this->assertQueued(1);
			$lock->release();
		}
		// After a whole delay, the limit applies.
		$lock = $this->hold();
		$this->endDelays();
		$app->consume();
		$this->assertQueued(0);
		$this->assertNotContains('A', $app->probe->handled);
	}

	public function testAnUnrelatedMessageWaitsForOneDeliveryOfEachContendedOne(): void
	{
		$app = $this->start();
		$count = getenv('TEST_LONG') ? 10_000 : 1000;
		$lock = $this->hold(ttl: 3600.0);
		$app->send('contended');
		$app->db->executeStatement("INSERT INTO tasks (body, headers, queue_name, created_at, available_at)
			SELECT body, headers, queue_name, created_at, available_at FROM tasks, generate_series(2, $count)");
		$app->send('unrelated', 'php', new LockStamp('b'));
		$this->assertSame($count + 1, $app->consume(limit: 2 * $count));
		$this->assertSame(['unrelated'], $app->probe->handled);
		$this->assertQueued($count);
		$lock->release();
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testAnUncontendedMessageCostsNoStatementBesideManyDelayedOnes(string $driver): void
	{
		$app = $this->start($driver);
		$this->snooze($app, ['another lock'], 'php', 'b');
		$numbers = static fn (int $count): string =>
			'(SELECT 1 AS n' . str_repeat(' UNION ALL SELECT 1', $count - 1) . ')';
		$app->db->executeStatement("INSERT INTO tasks (body, headers, queue_name, created_at, available_at)
			SELECT '', headers, queue_name, created_at, available_at FROM tasks, {$numbers(250)} a, {$numbers(200)} b
			WHERE delivered_at IS NULL");
		$this->assertQueued(50_001);
		[$with, $without] = [$this->another(), $this->another(['wake' => false])];
		foreach ([$with, $without] as $worker) {
			$worker->send('A');
			$this->assertSame(1, $worker->consume());
		}
		$this->assertNotEmpty($with->probe->statements);
		$this->assertSame($without->probe->statements, $with->probe->statements);
		$app->db->executeStatement($app->db->getDatabasePlatform()->getTruncateTableSQL('tasks'));
	}

	#[TestWith(['php'])]
	#[TestWith(['json'])]
	public function testWorkersWithAndWithoutWakeShareAQueue(string $queue): void
	{
		[$with, $without] = [$this->start(), $this->another(['wake' => false])];
		$this->snooze($without, ['plain'], $queue);
		$this->snooze($with, ['parked', 'parked'], $queue);
		$rows = json_encode($with->db->fetchAllNumeric('SELECT body, headers FROM tasks'));
		$this->assertStringContainsString('ErrorDetailsStamp', $rows);
		$this->assertDoesNotMatchRegularExpression('/Symfony\W+Requeueing/', $rows, 'earlier releases lack these');
		$with->send('holder', $queue);
		$with->consume($queue, 1);
		$this->assertSame(1, $without->consume($queue), 'without the setting, a release wakes nothing');
		$this->endDelays();
		$with->consume($queue, 1);
		$without->consume($queue);
		$handled = [...$with->probe->handled, ...$without->probe->handled];
		$this->assertEqualsCanonicalizing(['holder', 'plain', 'parked', 'parked'], $handled);
	}

	public function testAnotherKindOfTransportGetsAPlainRequeue(): void
	{
		$app = $this->start();
		$this->snooze($app, ['A'], 'memory');
		$this->assertNull($app->service('messenger.transport.memory')->getSent()[1]->last(SnoozedStamp::class));
		$this->assertSame([], Redis::shared()->predis()->keys('*parked*'));
	}

	#[Group('with-the-extension')]
	public function testTheFlagOutlastsTheLastDelayAndRaisesNoAlert(): void
	{
		$app = $this->start();
		$redis = Redis::shared()->predis();
		$losses = static fn (): array => [RedisLock::stats()['lost'], RedisLock::stats()['released_late']];
		$before = $losses();
		$this->snooze($app, ['A']);
		[$flag] = $redis->keys('redislock:redislock:parked:*');
		$redis->expire($flag, 100);
		$this->snooze($app, ['B']);
		$this->assertGreaterThan(500, $redis->ttl($flag));
		$this->assertSame($before, $losses());
	}

	public function testAnEnvironmentVariableIsRefused(): void
	{
		$this->expectExceptionMessage('redislock.messenger.wake cannot come from an environment variable');
		$this->another(['wake' => '%env(bool:WAKE)%']);
	}
}
