<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Checkpoint;

use Closure;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\RedisLockError;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\MigratingLockStore;
use RedisLock\Symfony\MigratingSemaphoreStore;
use RedisLock\Symfony\SemaphoreStore;
use RedisLock\Symfony\Tests\Stop\Kernel;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;
use stdClass;
use Symfony\Component\Console\Command\Command;
use Symfony\Component\Console\Command\LockableTrait;
use Symfony\Component\Lock\LockFactory as SymfonyLockFactory;
use Symfony\Component\Lock\Store\RedisStore;
use Symfony\Component\Messenger\Event\SendMessageToTransportsEvent;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Semaphore\SemaphoreFactory;
use Symfony\Component\Semaphore\Store\RedisStore as RedisSemaphoreStore;

/** A handler that is interrupted while it takes and releases other locks leaves none of them behind. */
#[Group('with-the-extension')]
final class OneStepTest extends TestCase
{
	private const ROUNDS = 10;

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	#[TestWith(['lock'])]
	#[TestWith(['shared lock'])]
	#[TestWith(["Symfony's factory"])]
	#[TestWith(['migrating lock'])]
	#[TestWith(['semaphore'])]
	#[TestWith(['migrating semaphore'])]
	public function testAStore(string $kind): void
	{
		[$client, $predis] = [Redis::shared()->client(30.0), Redis::shared()->predis()];
		$factory = match ($kind) {
			'lock', 'shared lock' => new LockFactory(new LockStore($client)),
			"Symfony's factory" => new SymfonyLockFactory(new LockStore($client)),
			'migrating lock' => new LockFactory(
				new MigratingLockStore(new LockStore($client), new RedisStore($predis)),
			),
			'semaphore' => new SemaphoreFactory(new SemaphoreStore($client)),
			'migrating semaphore' => new SemaphoreFactory(
				new MigratingSemaphoreStore(new SemaphoreStore($client), new RedisSemaphoreStore($predis)),
			),
		};
		$make = fn () => $factory instanceof SemaphoreFactory
			? $factory->createSemaphore('other', 1)
			: $factory->createLock('other');
		$this->interruptRepeatedly(function () use ($make, $kind): void {
			$lock = $make();
			if ($kind === 'shared lock') {
				$lock->acquireRead();
			} else {
				$lock->acquire();
			}
			$lock->refresh();
			$lock->release();
		}, fn () => $make()->acquire());
	}

	/** As if the interruption came with the first statement of acquire() after the store has returned. */
	public function testTheDestructorKnowsOfALockAsSoonAsTheStoreHasIt(): void
	{
		$client = Redis::shared()->client(30.0);
		$locks = new SymfonyLockFactory(new LockStore($client));
		(fn () => $this->store->save($this->key))->call($locks->createLock('other'));
		$this->assertTrue($locks->createLock('other')->acquire());
		$semaphores = new SemaphoreFactory(new SemaphoreStore($client));
		(fn () => $this->store->save($this->key, 300.0))->call($semaphores->createSemaphore('other', 1));
		$this->assertTrue($semaphores->createSemaphore('other', 1)->acquire());
	}

	#[Group('since-symfony-7')]
	public function testATaskLease(): void
	{
		$factory = new LockFactory(new LockStore(Redis::shared()->client(30.0), taskLease: 60.0));
		$this->interruptRepeatedly(fn () => new class ($factory) extends Command {
			use LockableTrait;

			public function __construct(LockFactory $factory)
			{
				$this->lockFactory = $factory;
				$this->lock('other');
				$this->release();
			}
		}, fn () => $factory->createLock('other')->acquire());
	}

	#[Group('since-symfony-7')]
	public function testADeduplicatedDispatch(): void
	{
		$app = new Kernel([
			'redislock' => ['messenger' => ['grace' => 0, 'ttl' => 3]],
			'framework' => ['lock' => 'redislock', 'messenger' => ['transports' => ['out' => 'in-memory://']]],
		], [Client::class, 'messenger.transport.out']);
		$app->queue(function (MessageLock $lock) use ($app): void {
			$lose = function () use ($app, $lock): void {
				$app->get(Client::class)->forceRelease('task');
				Eventually::true('the loss is known', fn () => !$lock->isHeld());
				self::spin(0.2);
			};
			$app->get('event_dispatcher')->addListener(SendMessageToTransportsEvent::class, $lose);
			$stamps = [new TransportNamesStamp(['out']), new DeduplicateStamp('once')];
			$app->get('messenger.default_bus')->dispatch(new stdClass(), $stamps);
			self::spin(60.0);
		}, new LockStamp('task'));
		$app->work();
		// The message and its retry. Whether the worker rejects or acknowledges the former depends on its version.
		$this->assertCount(2, $app->get('messenger.transport.tasks')->getSent());
		$this->assertCount(1, $app->get('messenger.transport.out')->getSent());
	}

	private function interruptRepeatedly(Closure $step, Closure $isFree): void
	{
		$client = Redis::shared()->client(30.0);
		// On a busy machine a short lease can end before the callback starts. That is no interruption.
		for ($interruptions = 0, $end = time() + 120; $interruptions < self::ROUNDS;) {
			$this->assertLessThan($end, time(), 'nothing interrupts the callback');
			$mutex = $client->lock($name = uniqid('task'), 0.15, renewFor: 600.0);
			try {
				$mutex->acquire();
				$mutex->guard(static function () use ($client, $name, $step, $end): void {
					$client->forceRelease($name);
					while (time() < $end) {
						$step();
						usleep(1);
					}
				}, grace: 0.0);
			} catch (\Exception | RedisLockError $loss) {
				// Its trace may refer to the lock.
				unset($loss);
			}
			$interruptions += (int) $mutex->wasInterrupted();
			$this->assertTrue($isFree(), "after $interruptions interruptions");
		}
	}

	private static function spin(float $seconds): void
	{
		for ($end = microtime(true) + $seconds; microtime(true) < $end;) {
			usleep(1000);
		}
	}
}
