<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Checkpoint;

use PHPUnit\Framework\TestCase;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\LostException;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Testing\FakeClient;

/** A lock that expires before renewFor is over, as in a paused worker, leaves the fence a checkpoint. */
final class ExpiredFenceTest extends TestCase
{
	public function testARivalStopsAPausedHandler(): void
	{
		$lock = self::expiredLock($client = new FakeClient(), renewFor: 600.0);
		$client->lock('a')->synchronized(static fn () => null);
		$this->expectException(LostException::class);
		$this->fail("The handler has read $lock->fence.");
	}

	public function testWithoutARivalAPausedHandlerGetsItsLockAgain(): void
	{
		$lock = self::expiredLock(new FakeClient(), renewFor: 600.0);
		$this->assertGreaterThan(0, $lock->fence);
		$this->assertTrue($lock->isHeld());
	}

	public function testAHandlerThatOutlastsRenewForMayReadItsFence(): void
	{
		$lock = self::expiredLock($client = new FakeClient(), renewFor: 0.0);
		$newer = $client->lock('a')->synchronized(static fn (int $fence) => $fence);
		$this->assertLessThan($newer, $lock->fence);
	}

	private static function expiredLock(FakeClient $client, float $renewFor): MessageLock
	{
		$mutex = $client->lock('a', 30.0);
		$lock = new MessageLock('a', $mutex->acquire(), $mutex);
		$lock->useReacquisition(new Reacquisition($mutex, $client, 'a', $renewFor, static fn () => null));
		$client->advance(31.0);
		return $lock;
	}
}
