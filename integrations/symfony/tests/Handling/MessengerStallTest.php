<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Handling;

use Closure;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\RequeuedStamp;
use RedisLock\Symfony\Tests\Stop\Kernel;
use RedisLock\Symfony\Tests\Stop\Task;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;

/** A Redis that stalls or refuses a release makes no message run twice, fail or vanish. */
final class MessengerStallTest extends TestCase
{
	private const VARIABLE = 'STALLING_REDIS';

	protected function tearDown(): void
	{
		unset($_ENV[self::VARIABLE]);
	}

	#[Group('messenger-stalls')]
	public function testAStallCostsNoMoreThanWithSymfonysLock(): void
	{
		$app = self::app();
		$runs = [];
		foreach ([4, 15] as $seconds) {
			foreach (['SIGSTOP', 'CLIENT PAUSE'] as $kind) {
				foreach (['before', 'during', 'after'] as $moment) {
					foreach (['Symfony', 'redislock'] as $lock) {
						$redis = new Redis();
						$work = static fn (Closure $listen, Closure $say) =>
							$say(self::work($app, $redis, $lock, $moment, $seconds, $kind));
						$runs["$lock, $kind for $seconds s $moment the handler"] = [$redis, Child::fork($work)];
					}
				}
			}
		}
		$outcomes = [];
		foreach ($runs as $name => [$redis, $child]) {
			$outcomes[$name] = $child->listen();
			$child->wait();
			$redis->kill();
		}
		$this->assertSame(array_fill_keys(array_keys($runs), '1 runs, 0 failures, 0 locks'), $outcomes);
	}

	public function testALockThatCouldNotBeReleasedKeepsNoMessageOfThisProcessOut(): void
	{
		$redis = new Redis();
		$_ENV[self::VARIABLE] = $redis->dsn;
		$bus = self::app()->get('messenger.default_bus');
		$stamps = [new LockStamp('a', ttl: 600.0, dropIfHeld: true), new TransportNamesStamp([])];
		$refuseWrites = static fn () => $redis->command('CONFIG', 'SET', 'min-replicas-to-write', '1');
		$bus->dispatch(new Task($refuseWrites), $stamps);
		$errors = static fn () => $redis->command('INFO', 'errorstats');
		Eventually::true('the release is refused', static fn () => str_contains($errors(), 'NOREPLICAS'));
		$redis->command('CONFIG', 'SET', 'min-replicas-to-write', '0');
		$ran = false;
		$bus->dispatch(new Task(static function () use (&$ran): void {
			$ran = true;
		}), $stamps);
		$this->assertTrue($ran);
		$redis->kill();
	}

	public function testDropIfHeldSparesAMessageThatMayHaveMetItsOwnLock(): void
	{
		$redis = new Redis();
		$_ENV[self::VARIABLE] = $redis->dsn;
		$app = self::app();
		$killed = $app->get(Client::class)->lock('a', 600.0, label: Task::class . ' 41');
		$this->assertNotNull($killed->acquire());
		$received = [new LockStamp('a', dropIfHeld: true), new ReceivedStamp('tasks'), new ConsumedByWorkerStamp()];
		$isRequeued = static fn (object ...$stamps): bool => $app->get('messenger.default_bus')
			->dispatch(new Task(static fn () => null), [...$received, ...$stamps])->last(RequeuedStamp::class) !== null;
		$this->assertTrue($isRequeued(new TransportMessageIdStamp(42), new RedeliveryStamp(1)), 'a retry');
		$this->assertTrue($isRequeued(new TransportMessageIdStamp(41)), 'a redelivery');
		$this->assertFalse($isRequeued(new TransportMessageIdStamp(4)), 'another message');
		$killed->release();
		$redis->kill();
	}

	private static function app(): Kernel
	{
		$settings = ['dsn' => '%env(' . self::VARIABLE . ')%', 'timeout' => null];
		return new Kernel(['redislock' => $settings], [Client::class]);
	}

	/** @return Closure(): void begins the stall, which ends by itself */
	private static function stall(Redis $redis, string $kind, int $seconds): Closure
	{
		return static function () use ($redis, $kind, $seconds): void {
			if ($kind === 'CLIENT PAUSE') {
				self::assertSame('OK', $redis->command('CLIENT', 'PAUSE', (string) ($seconds * 1000), 'WRITE'));
				return;
			}
			$pid = (int) $redis->predis()->info('server')['Server']['process_id'];
			posix_kill($pid, SIGSTOP);
			exec("(sleep $seconds; kill -CONT $pid) >/dev/null 2>&1 &");
		};
	}

	/** Runs in a child. Symfony's lock is taken by the handler, with the same lease. */
	private static function work(
		Kernel $app,
		Redis $redis,
		string $lock,
		string $moment,
		int $time,
		string $kind,
	): string {
		$stall = self::stall($redis, $kind, $time);
		$_ENV[self::VARIABLE] = $redis->dsn;
		$runs = $failures = 0;
		$count = static function () use (&$failures): void {
			$failures++;
		};
		$app->get('event_dispatcher')->addListener(WorkerMessageFailedEvent::class, $count);
		$handler = static function ($held = null) use (&$runs, $moment, $time, $stall): void {
			if ($runs++ === 0 && $moment !== 'before') {
				$stall();
			}
			for ($end = microtime(true) + ($moment === 'during' ? $time + 1 : 0); microtime(true) < $end;) {
				usleep(100_000);
				$held?->checkpoint();
			}
		};
		if ($lock === 'redislock') {
			$app->queue($handler, new LockStamp('a'));
		} else {
			$app->queue(static function () use ($redis, $handler): void {
				$lock = (new LockFactory(new RedisStore($redis->predis())))->createLock('a', 30.0);
				if ($lock->acquire()) {
					$handler();
				}
				$lock->release();
			});
		}
		if ($moment === 'before') {
			$stall();
		}
		$app->work();
		// A write waits for the end of the stall.
		$redis->command('DEL', 'nothing');
		self::assertStringContainsString('cmdstat_eval', $redis->command('INFO', 'commandstats'), 'another server');
		$locks = $lock === 'redislock'
			? $app->get(Client::class)->inspect('a')['held']
			: $redis->command('EXISTS', 'a');
		return sprintf('%d runs, %d failures, %d locks', $runs, $failures, $locks);
	}
}
