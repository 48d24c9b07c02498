<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerRunningEvent;

/** Races, kills and failures while a message is woken. */
#[Group('fence')]
final class WakeFaultsTest extends WakeTestCase
{
	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testTwoWorkersThatWakeAtOnceWakeOneMessageEach(string $driver): void
	{
		[$first, $second] = [$this->start($driver), $this->another()];
		$this->snooze($first, ['A', 'B', 'C']);
		$first->send('holder');
		$first->send('holder');
		$first->probe->before[self::WAKE] = static fn () => $second->consume(limit: 1);
		$first->consume(limit: 1);
		$this->assertSame(2, $first->service('messenger.transport.php')->getMessageCount());
		$first->consume();
		$this->assertEqualsCanonicalizing(['holder', 'A', 'B', 'C'], $first->probe->handled);
		$this->assertQueued(0);
	}

	#[TestWith(['INSERT INTO tasks'])]
	#[TestWith(['DELETE FROM tasks'])]
	public function testAReleaseWhileAMessageIsRequeuedIsNotMissed(string $statement): void
	{
		$app = $this->start();
		$app->send('A');
		$app->probe->before[$statement] = $this->hold()->release(...);
		$this->assertSame(2, $app->consume());
		$this->assertSame(['A'], $app->probe->handled);
	}

	public function testAMessageDoesNotCircleIfItsLockOnlyLooksFree(): void
	{
		$app = $this->start();
		$app->send('A');
		$app->service('event_dispatcher')->addListener(WorkerMessageReceivedEvent::class, function () use ($app): void {
			$app->probe->before['INSERT INTO tasks'] = $this->hold()->release(...);
		});
		$this->assertSame(11, $app->consume());
		$this->assertQueued(1);
	}

	public static function steps(): iterable
	{
		foreach (array_keys(Shop::drivers()) as $driver) {
			// The last of these is the search in the next queue.
			$steps = [[], [self::SEARCH], [self::WAKE], [self::WAKE, self::SEARCH]];
			foreach ($driver === 'pgsql' ? [...$steps, [self::WAKE, 'pg_notify']] : $steps as $number => $statements) {
				yield "$driver, after a release, step $number" => [$driver, false, $statements];
				yield "$driver, after a requeue, step $number" => [$driver, true, $statements];
			}
		}
	}

	/** @param list<string> $statements the worker is killed when it has come to all of them */
	#[DataProvider('steps')]
	public function testAKillLosesAndRepeatsNothing(string $driver, bool $requeues, array $statements): void
	{
		$app = $this->start($driver);
		$this->snooze($app, ['A', 'B']);
		$app->send('C');
		$child = Child::fork(function (callable $listen, callable $say) use ($requeues, $statements): void {
			$worker = $this->another();
			$step = static function () use (&$step, &$statements, $worker, $say): void {
				if ($statements === []) {
					$say('killed');
					posix_kill(getmypid(), SIGKILL);
				}
				$worker->probe->before[array_shift($statements)] = $step;
			};
			if ($requeues) {
				$worker->probe->before['INSERT INTO tasks'] = $this->hold()->release(...);
			}
			$worker->service('event_dispatcher')->addListener(WorkerRunningEvent::class, $step);
			$worker->consume(limit: 1);
		});
		$child->wait();
		$this->assertSame('killed', $child->listen());
		$this->endDelays();
		$app->consume();
		$this->assertEqualsCanonicalizing($requeues ? ['A', 'B', 'C'] : ['A', 'B'], $app->probe->handled);
		$this->assertQueued(0);
	}

	#[TestWith([self::SEARCH])]
	#[TestWith([self::WAKE])]
	public function testAFailedStatementIsOnlyLogged(string $statement): void
	{
		$app = $this->start();
		$this->snooze($app, ['A']);
		$app->send('holder');
		$app->probe->before[$statement] = static fn () => $app->db->fetchOne('SELECT 1 / 0');
		$this->assertSame(1, $app->consume());
		$this->assertStringContainsString('division by zero', array_pop($app->probe->warnings));
		$app->send('next');
		$app->consume();
		$this->assertSame(['holder', 'next', 'A'], $app->probe->handled);
		$this->assertQueued(0);
	}

	#[TestWith([false])]
	#[TestWith([true])]
	public function testAnOutageOfRedisIsOnlyLogged(bool $requeues): void
	{
		$redis = new Redis();
		$app = $this->start(redis: $redis->dsn);
		$this->hold($requeues ? 'a' : 'b')->detach();
		$app->send('A');
		$app->service('event_dispatcher')->addListener(WorkerMessageHandledEvent::class, $redis->kill(...));
		$this->assertSame(1, $app->consume());
		$this->assertNotNull(array_pop($app->probe->warnings));
		$this->assertQueued($requeues ? 1 : 0);
	}
}
