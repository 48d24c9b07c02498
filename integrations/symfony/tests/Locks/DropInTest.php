<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Locks;

use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Symfony\LockFactory;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\SemaphoreStore;
use RedisLock\Symfony\Tests\DropIn\Import;
use RedisLock\Symfony\Tests\DropIn\Kernel;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;
use Symfony\Component\Console\Messenger\RunCommandMessage;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\SentStamp;
use Symfony\Component\Messenger\Stamp\TransportNamesStamp;
use Symfony\Component\Semaphore\SemaphoreFactory;

/** What Symfony's own lock allows. */
final class DropInTest extends TestCase
{
	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	public function testLongNamesThatDifferOnlyAtTheEnd(): void
	{
		$client = Redis::shared()->client(10.0);
		$locks = new LockFactory(new LockStore($client));
		$semaphores = new SemaphoreFactory(new SemaphoreStore($client));
		foreach ([1020, 100_000] as $length) {
			foreach ([$locks->createLock(...), fn ($name) => $semaphores->createSemaphore($name, 1)] as $make) {
				$all = array_map(fn ($end) => $make(str_repeat('n', $length) . $end), ['last-a', 'last-b', 'last-a']);
				$this->assertSame([true, true, false], array_map(fn ($one) => $one->acquire(), $all));
			}
		}
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testANestedReaderEntersBeforeAWaitingWriter(bool $outerLeavesFirst): void
	{
		$client = Redis::shared()->client(10.0);
		$locks = new LockFactory(new LockStore($client, maxWait: 30.0));
		($outer = $locks->createLock('a'))->acquireRead();
		$writer = Child::fork(function ($listen, $say) use ($locks) {
			$say(json_encode([$locks->createLock('a')->acquire(true)]));
		});
		Eventually::true('the writer waits', fn () => $client->inspect('a')['waiters'] > 0);
		$this->assertNull($client->lock('a')->acquireRead(), 'a reader that is not nested stands behind the writer');

		// The same name with another prefix is another lock.
		$elsewhere = new Client(str_replace('redislock+', '', Redis::shared()->dsn), 'other:', timeout: 10.0);
		($held = $elsewhere->lock('a', 300.0))->acquire();
		$this->assertFalse((new LockFactory(new LockStore($elsewhere)))->createLock('a')->acquireRead());

		$inner = (new LockFactory(new LockStore(Redis::shared()->client(10.0), maxWait: 30.0)))->createLock('a');
		$third = $locks->createLock('a');
		$this->assertSame([true, true], [$inner->acquireRead(true), $third->acquireRead()]);
		$this->assertFalse($third->acquire(), 'others still read');
		$third->release();
		[$first, $last] = $outerLeavesFirst ? [$outer, $inner] : [$inner, $outer];
		$first->release();
		$first->release();
		$last->refresh();
		$this->assertSame([false, true], [$first->isAcquired(), $last->isAcquired()]);
		$last->release();
		$this->assertSame('[true]', $writer->listen());
		$writer->wait();
	}

	/**
	 * This only holds for the limiters of framework.rate_limiter. One that the application builds itself needs a Client
	 * with fenceRetention: 0, so that the keys with the last fencing tokens do not pile up.
	 */
	#[TestWith([false])]
	#[TestWith([true])]
	public function testARateLimiterLeavesNoKeyForADay(bool $ownClient): void
	{
		$kernel = new Kernel(['rate_limiter' => ['api' => [
			'policy' => 'fixed_window', 'limit' => 5, 'interval' => '1 minute', 'lock_factory' => 'lock.factory',
		]]], ['timeout' => 10], $ownClient);
		$this->assertTrue($kernel->get('limiter.api')->create('visitor')->consume()->isAccepted());
		$this->assertTrue($kernel->get('lock.factory')->createLock('invoice')->acquire());
		$redis = Redis::shared()->predis();
		$ttls = fn ($pattern) => array_map($redis->ttl(...), $redis->keys($pattern));
		$this->assertCount(1, $ttls('*visitor*'));
		$this->assertLessThanOrEqual(600, max($ttls('*visitor*')));
		$this->assertGreaterThan(80_000, max($ttls('*invoice*')));
	}

	#[Group('since-symfony-7')]
	public function testDeduplicationDuringTheFirstDeployment(): void
	{
		$previous = Redis::shared()->symfonyDsn();
		$old = new Kernel(['lock' => $previous], null);
		$both = new Kernel([], ['timeout' => 10, 'migrate_from' => ['lock' => $previous]]);
		$new = new Kernel([], ['timeout' => 10]);
		$send = fn ($kernel, $name) => $kernel->get('messenger.default_bus')
			->dispatch(new \stdClass(), [new DeduplicateStamp($name), new TransportNamesStamp('async')]);
		$isSent = fn ($envelope) => $envelope->last(SentStamp::class) !== null;
		foreach ([[$both, $old], [$old, $both], [$both, $both], [$both, $old]] as [$sender, $worker]) {
			$this->assertTrue($isSent($envelope = $send($sender, 'a')));
			$this->assertSame([false, false], [$isSent($send($old, 'a')), $isSent($send($both, 'a'))]);
			$received = unserialize(serialize($envelope));
			$worker->get('messenger.default_bus')->dispatch($received, [new ReceivedStamp('async')]);
		}
		// In the second deployment, a lock that only redislock has is no orphan.
		$this->assertSame([true, false], [$isSent($send($new, 'b')), $isSent($send($both, 'b'))]);
		$this->assertSame([true, false], [$isSent($send($both, 'c')), $isSent($send($new, 'c'))]);
	}

	#[Group('with-the-extension')]
	#[Group('since-symfony-7')]
	#[TestWith(['console'])]
	#[TestWith(['message'])]
	#[TestWith(['handler'])]
	public function testTheTaskLeaseEndsWithAFailedCommand(string $how): void
	{
		$kernel = new Kernel([], ['timeout' => 10, 'task_lease' => 60]);
		// As a command that has started the other one.
		($outer = new Import($kernel->get('lock.factory')))->lock('outer');
		if ($how === 'console') {
			$kernel->run('app:import');
		} else {
			$message = $how === 'message' ? new RunCommandMessage('app:import') : new \ArrayObject();
			$kernel->get('messenger.default_bus')->dispatch($message, [new TransportNamesStamp('async')]);
			$kernel->run('messenger:consume async --limit 1');
		}
		$client = $kernel->get(Client::class);
		$state = $client->inspect('app:import');
		$this->assertSame([true, false], [$state['fence'] > 0, $state['held']]);
		$this->assertTrue($client->inspect('outer')['held']);
	}
}
