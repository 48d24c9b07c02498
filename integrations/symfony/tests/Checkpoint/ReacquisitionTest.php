<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Checkpoint;

use Closure;
use PHPUnit\Framework\Attributes\DataProviderExternal;
use PHPUnit\Framework\Attributes\Group;
use PHPUnit\Framework\Attributes\TestWith;
use RedisLock\Client;
use RedisLock\Pdo\FenceGuard;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Tests\Fence\FenceTestCase;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Eventually;
use RedisLock\Symfony\Tests\Support\Redis;

/** Only a rival stops a handler that has lost its lock. The tests of redislock/common have the other deployments. */
#[Group('fence')]
final class ReacquisitionTest extends FenceTestCase
{
	private const ADD = 'UPDATE counters SET n = n + 1 WHERE id = 1';

	protected function tearDown(): void
	{
		self::endOutage();
		parent::tearDown();
	}

	#[TestWith([true])]
	#[TestWith([false])]
	public function testAHandlerFinishesUnderItsLockAndKeepsItsToken(bool $fenceWrites): void
	{
		$shop = $this->shop('sqlite');
		$client = $shop->service(Client::class);
		self::handle($shop, function (MessageLock $lock) use ($shop, $client): void {
			$first = $lock->fence;
			Redis::shared()->command('FLUSHALL');
			$this->assertFalse($lock->renew());
			$shop->db->executeStatement(self::ADD);
			$this->assertSame([$first, null], [$lock->fence, $client->lock('a')->acquire()]);
		}, Shop::stamp(fenceWrites: $fenceWrites));
		$this->assertSame([[1, 0], false], [$shop->counters(), $client->inspect('a')['held']]);
	}

	#[TestWith(['takes'])]
	#[TestWith(['breaks'])]
	public function testARivalThatRecordsNoTokenStopsTheHandler(string $rival): void
	{
		$shop = $this->shop('sqlite');
		$client = $shop->service(Client::class);
		$handler = static function (MessageLock $lock) use ($shop, $client, $rival): void {
			if ($rival === 'takes') {
				Redis::shared()->command('FLUSHALL');
				$client->lock('a')->synchronized(static fn () => null);
			} else {
				$client->forceRelease('a');
			}
			$lock->renew();
			$shop->db->executeStatement(self::ADD);
		};
		$problem = $this->failureOf(static fn () => self::handle($shop, $handler));
		$this->assertSame(['LostException', [0, 0]], [Shop::cause($problem), $shop->counters()]);
	}

	#[DataProviderExternal(Shop::class, 'drivers')]
	public function testInAnOutageTheFenceTableDecides(string $driver): void
	{
		$shop = $this->shop($driver);
		$stamp = new LockStamp('a', ttl: 0.5, fenceWrites: true);
		self::handle($shop, static function (MessageLock $lock) use ($shop): void {
			self::beginOutage($lock);
			$lock->checkpoint();
			$shop->db->transactional(static fn () => $shop->db->executeStatement(self::ADD));
		}, $stamp);
		$this->assertSame([1, 0], $shop->counters(), 'the outage began before the first query');

		self::endOutage();
		$passed = 0;
		$read = static function (MessageLock $lock) use ($shop, &$passed): void {
			$fence = $lock->fence;
			$shop->db->fetchOne('SELECT n FROM counters');
			self::beginOutage($lock);
			$lock->checkpoint();
			$passed++;
			$shop->other->beginTransaction();
			(new FenceGuard($shop->other))->check('a', $fence + 1);
			$shop->other->commit();
			$lock->checkpoint();
			$passed++;
		};
		$handler = static fn (MessageLock $lock) => $shop->db->transactional(static fn () => $read($lock));
		$problem = $this->failureOf(static fn () => self::handle($shop, $handler, $stamp));
		$this->assertSame(['LostException', 1], [Shop::cause($problem), $passed]);
	}

	/** @param Closure(MessageLock): mixed $handler */
	private static function handle(Shop $shop, Closure $handler, ?LockStamp $stamp = null): void
	{
		$shop->handle(static fn () => $handler(current($shop->service(Checkpoints::class)->locks())), $stamp);
	}

	/** Returns when the lease has ended. */
	private static function beginOutage(MessageLock $lock): void
	{
		Redis::shared()->command('ACL', 'SETUSER', 'default', '-evalsha', '-eval');
		Eventually::true('the lease ends', static fn () => !$lock->isHeld());
	}

	private static function endOutage(): void
	{
		Redis::shared()->command('ACL', 'SETUSER', 'default', '+evalsha', '+eval');
	}
}
