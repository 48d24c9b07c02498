<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use PHPUnit\Framework\Attributes\Group;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Tests\Fence\App\BatchWork;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;

#[Group('fence')]
final class WakeBatchTest extends FenceTestCase
{
	public function testAFencedBatchWakesAfterItsCommit(): void
	{
		$shop = $this->shop('pgsql', [
			'middleware' => ['doctrine_transaction'],
			'redislock' => ['messenger' => ['min_delay' => 600, 'max_delay' => 600]],
		]);
		$work = new Work(static fn ($db) => $db->executeStatement('UPDATE counters SET n = n + 1 WHERE id = 1'));
		$shop->queue(new BatchWork($work), Shop::stamp('a'));
		// Its lock is named too late for the worker to process the batch first, so it is requeued.
		$shop->queue($work);
		$shop->service('event_dispatcher')->addListener(
			WorkerMessageReceivedEvent::class,
			static fn ($event) => $event->getEnvelope()->last(LockStamp::class) ?? $event->addStamps(Shop::stamp('a')),
		);
		$shop->queue(new BatchWork($work), Shop::stamp('b'));
		$this->assertSame(array_fill(0, 4, 'handled'), $shop->consume(), 'one of them is a requeue');
		$this->assertSame([3, 0], $shop->counters());
	}
}
