<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Locks;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\ConnectionException;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Config\Timeouts;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\SemaphoreStore;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Log;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Console\Command\LockableTrait;
use Symfony\Component\Lock;
use Symfony\Component\Lock\Exception\LockAcquiringException;
use Symfony\Component\Lock\Exception\LockReleasingException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\DeduplicateMiddleware;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Scheduler\Generator\Checkpoint;
use Symfony\Component\Semaphore;

require_once __DIR__ . '/../../../common/tests/pause.inc';

/** A Redis that stalls or dies, with Symfony's own stores as the control. */
final class StallTest extends TestCase
{
	/** Each prepares, and returns what runs during the stall. That returns true, and leaves its name free. */
	private static function scenes(): array
	{
		$held = function ($lock) {
			$lock->acquire();
			return $lock;
		};
		$cycle = fn ($lock, $isHeld) => $isHeld && $lock->isAcquired() && $lock->release() === null;
		return [
			'acquire' => fn ($make) => fn () => $cycle($lock = $make(), $lock->acquire()),
			'a TTL below the stall' => fn ($make) => fn () => $cycle($lock = $make(3.5), $lock->acquire()),
			'wait' => fn ($make) => fn () => $cycle($lock = $make(), $lock->acquire(true)),
			'wait for a holder' => function ($make) use ($held, $cycle) {
				$held($make(2.0, false));
				return fn () => $cycle($lock = $make(), $lock->acquire(true));
			},
			'read' => fn ($make) => fn () => $cycle($lock = $make(), $lock->acquireRead()),
			'upgrade' => function ($make) use ($cycle) {
				($lock = $make())->acquireRead();
				return fn () => $cycle($lock, $lock->acquire());
			},
			'refresh' => function ($make) use ($held, $cycle) {
				$lock = $held($make());
				return fn () => $cycle($lock, $lock->refresh() === null);
			},
			'release' => function ($make) use ($held) {
				$lock = $held($make());
				return fn () => $lock->release() === null;
			},
			'destructor' => function ($make) use ($held) {
				$lock = $held($make());
				return function () use (&$lock) {
					$lock = null;
					return true;
				};
			},
			'semaphore' => fn ($_, $make) => fn () => $cycle($permit = $make(), $permit->acquire()),
			'semaphore, refresh' => function ($_, $make) use ($held, $cycle) {
				$permit = $held($make());
				return fn () => $cycle($permit, $permit->refresh() === null);
			},
			'semaphore, release' => function ($_, $make) use ($held) {
				$permit = $held($make());
				return fn () => $permit->release() === null;
			},
		];
	}

	/** All stalls run beside each other. */
	public function testWhatSymfonysStoresSurviveIsSurvived(): void
	{
		$servers = $children = [];
		try {
			foreach ([[4, 'stop'], [4, 'pause'], [15, 'stop'], [15, 'pause']] as [$seconds, $how]) {
				$redis = new Redis();
				preg_match('/process_id:(\d+)/', $redis->command('INFO', 'server'), $pid);
				$servers[] = [$redis, (int) $pid[1], $seconds, $how];
				foreach (self::scenes() as $scene => $prepare) {
					foreach (['Symfony', 'redislock'] as $store) {
						$name = "$store, $how for $seconds s: $scene";
						$children[$name] = self::play($redis, $store, $name, $prepare);
					}
				}
			}
			array_map(fn ($child) => $child->say('prepare'), $children);
			$this->assertSame(['ready'], array_values(array_unique(array_map(fn ($c) => $c->listen(), $children))));
			foreach ($servers as [$redis, $pid, $seconds, $how]) {
				if ($how === 'stop') {
					posix_kill($pid, SIGSTOP);
				} else {
					$redis->command('CLIENT', 'PAUSE', '60000', 'WRITE');
				}
			}
			array_map(fn ($child) => $child->say('go'), $children);
			$began = microtime(true);
			foreach ($servers as [$redis, $pid, $seconds, $how]) {
				usleep((int) max(0, ($began + $seconds - microtime(true)) * 1e6));
				if ($how === 'stop') {
					posix_kill($pid, SIGCONT);
				} else {
					$redis->command('CLIENT', 'UNPAUSE');
				}
			}
			$outcomes = array_map(fn ($child) => $child->listen(), $children);
			$this->assertSame([], array_diff($outcomes, ['[true,true]']));
		} finally {
			foreach ($children as $child) {
				posix_kill($child->pid, SIGKILL);
				$child->wait();
			}
			array_map(fn ($server) => $server[0]->kill(), $servers);
		}
	}

	private static function play(Redis $redis, string $store, string $name, $prepare): Child
	{
		return Child::fork(function ($listen, $say) use ($redis, $store, $name, $prepare) {
			if ($store === 'Symfony') {
				$locks = new Lock\LockFactory(Lock\Store\StoreFactory::createStore($redis->symfonyDsn()));
				$permits = new Semaphore\Store\RedisStore($redis->predis());
			} else {
				$locks = new LockFactory(new LockStore($client = ClientFactory::create($redis->dsn)));
				$permits = new SemaphoreStore($client);
			}
			$lock = fn ($ttl = 300.0, $autoRelease = true) => $locks->createLock($name, $ttl, $autoRelease);
			$permit = fn () => new Semaphore\Semaphore(new Semaphore\Key($name, 1), $permits);
			$listen();
			$run = $prepare($lock, $permit);
			$say('ready');
			$listen();
			$say(json_encode([$run(), $lock()->acquire() && $permit()->acquire()]));
		});
	}

	#[Group('with-the-extension')]
	public function testATimeoutOfTheUserWins(): void
	{
		$dsn = Redis::shared()->dsn;
		$plain = str_replace('redislock+', '', $dsn);
		$tries = function ($client, $timedOut = true) {
			$count = 0;
			$failure = new ConnectionException('redis: no connection');
			$failure->timedOut = $timedOut;
			try {
				Timeouts::retry($client)->call(function () use (&$count, $failure) {
					return ++$count < 3 ? throw $failure : null;
				});
			} catch (ConnectionException) {
			}
			return $count;
		};
		$this->assertSame([3, 3], [$tries(ClientFactory::create($dsn)), $tries(new Client($plain))]);
		$this->assertSame(1, $tries(ClientFactory::create($dsn), timedOut: false));
		$this->assertSame(1, $tries(ClientFactory::create($dsn, timeout: 1.0)));
		$this->assertSame(1, $tries(ClientFactory::create("$dsn?timeout=1")));
		$this->assertSame(1, $tries(ClientFactory::create($dsn, connectTimeout: 1.0)));
		$this->assertSame(1, $tries(new Client($plain, timeout: 0.5)));
		$this->assertSame(2, $tries(ClientFactory::create("$dsn?read_timeout=0.01")));
		ini_set('redislock.timeout', '1');
		try {
			$this->assertSame(1, $tries(ClientFactory::create($dsn)));
		} finally {
			ini_restore('redislock.timeout');
		}
	}

	public function testAStallEndsAtTheUsersTimeoutOrMaxWait(): void
	{
		$redis = new Redis();
		try {
			$redis->command('CLIENT', 'PAUSE', '600000', 'WRITE');
			$stores = [
				new LockStore(ClientFactory::create($redis->dsn, timeout: 0.1, retryFor: 0.0)),
				new LockStore(ClientFactory::create($redis->dsn), maxWait: 0.1),
			];
			// A repeat would never end.
			ini_set('default_socket_timeout', '-1');
			foreach ($stores as $store) {
				try {
					(new LockFactory($store))->createLock('a')->acquire(true);
					$this->fail('Redis is paused');
				} catch (LockAcquiringException $failure) {
					$this->assertInstanceOf(Lock\Exception\LockStorageException::class, $failure->getPrevious());
				}
			}
		} finally {
			ini_restore('default_socket_timeout');
			$redis->kill();
		}
	}

	/** Earlier releases of Messenger leave this lock until its TTL ends. */
	#[Group('since-symfony-7')]
	public function testASynchronousMessageThatIsOnlyDeduplicatedInItsQueueSucceedsWithoutItsRelease(): void
	{
		$redis = new Redis();
		$store = new LockStore(ClientFactory::create($redis->dsn));
		$store->setLogger(new Log());
		$locks = new LockFactory($store);
		$handlers = new HandlersLocator([\stdClass::class => [static fn () => $redis->kill()]]);
		$bus = new MessageBus([new DeduplicateMiddleware($locks), new HandleMessageMiddleware($handlers)]);
		$handled = $bus->dispatch(new \stdClass(), [new DeduplicateStamp('message', 300.0, true)]);
		$this->assertCount(1, $handled->all(HandledStamp::class));
	}

	#[Group('since-symfony-7')]
	#[Group('scheduler')]
	public function testAReleaseAfterFinishedWorkIsLoggedAndNotThrown(): void
	{
		$redis = new Redis();
		$store = new LockStore(ClientFactory::create($redis->dsn));
		$store->setLogger($log = new Log());
		$locks = new LockFactory($store);
		$command = self::command($locks);
		$checkpoint = new Checkpoint('schedule', $locks->createLock('schedule'));
		$checkpoint->acquire($now = new \DateTimeImmutable());
		$bus = new MessageBus([new DeduplicateMiddleware($locks)]);
		$message = $bus->dispatch(new \stdClass(), [new DeduplicateStamp('message')]);
		$message = unserialize(serialize($message))->with(new ReceivedStamp('async'));
		$queued = $bus->dispatch(new Envelope(new \stdClass(), [new DeduplicateStamp('queued', 300.0, true)]));
		($forgotten = $locks->createLock('forgotten'))->acquire();
		($own = $locks->createLock('own', autoRelease: false))->acquire();
		$redis->kill();

		$command->release();
		$checkpoint->release($now, null);
		$bus->dispatch($message);
		unset($forgotten);
		$warnings = array_filter($log->lines, fn ($line) => str_contains($line['message'], 'release failed'));
		$names = array_column(array_column($warnings, 'context'), 'resource');
		$this->assertSame(['command', 'schedule', 'message', 'forgotten'], $names);

		foreach ([$own->release(...), fn () => $bus->dispatch($queued->with(new ReceivedStamp('async')))] as $release) {
			try {
				$release();
				$this->fail('no work is finished here, so the failure is thrown');
			} catch (LockReleasingException) {
			}
		}
	}

	#[Group('since-symfony-7')]
	public function testAReleaseAfterFinishedWorkOutlastsARestart(): void
	{
		$redis = new Redis();
		try {
			$store = new LockStore($client = ClientFactory::create($redis->dsn, timeout: 10.0));
			// The log of Symfony's Lock says when the first release has failed.
			($locks = new LockFactory($store))->setLogger(new class ($redis) extends \Psr\Log\AbstractLogger {
				public function __construct(private $redis)
				{
				}

				public function log($level, $message, array $context = []): void
				{
					if (str_starts_with($message, 'Failed to release')) {
						$this->redis->start();
					}
				}
			});
			$command = self::command($locks);
			$redis->command('SAVE');
			$redis->kill();
			$command->release();
			$state = $client->inspect('command');
			$this->assertSame([false, true], [$state['held'], $state['fence'] > 0]);
		} finally {
			$redis->kill();
		}
	}

	#[Group('since-symfony-7')]
	#[TestWith([false], 'the lock is still there')]
	#[TestWith([true], 'the lock was lost')]
	public function testAReleaseAfterFinishedWorkOutlastsARefusal(bool $isLost): void
	{
		$redis = new Redis();
		try {
			$store = new LockStore($client = ClientFactory::create($redis->dsn, timeout: 10.0));
			$store->setLogger($log = new Log());
			$command = self::command(new LockFactory($store));
			if ($isLost) {
				$redis->command('FLUSHALL');
			}
			$redis->command('CONFIG', 'SET', 'min-replicas-to-write', '1');
			$GLOBALS['before_repeat'] = fn () => $redis->command('CONFIG', 'SET', 'min-replicas-to-write', '0');
			$command->release();
			$this->assertFalse($client->inspect('command')['held']);
			$warnings = array_column(array_filter($log->lines, fn ($line) => $line['level'] === 'warning'), 'message');
			$this->assertCount((int) $isLost, $warnings);
			$this->assertSame($warnings, preg_grep('/was lost/', $warnings));
		} finally {
			unset($GLOBALS['before_repeat']);
			$redis->kill();
		}
	}

	private static function command($locks)
	{
		return new class ($locks) {
			use LockableTrait {
				release as public;
			}

			public function __construct($locks)
			{
				$this->lockFactory = $locks;
				$this->lock('command');
			}
		};
	}
}
