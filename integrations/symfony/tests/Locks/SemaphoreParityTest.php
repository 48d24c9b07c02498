<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Locks;

use PHPUnit\Framework\Attributes\DataProvider;
use PHPUnit\Framework\TestCase;
use Psr\Clock\ClockInterface;
use RedisLock\ConnectionException;
use RedisLock\Symfony\MigratingSemaphoreStore;
use RedisLock\Symfony\SemaphoreStore;
use RedisLock\Symfony\Tests\Support\Child;
use RedisLock\Symfony\Tests\Support\Redis;
use RedisLock\Testing\FakeClient;
use Symfony\Component\Semaphore\Exception\SemaphoreExpiredException;
use Symfony\Component\Semaphore\Key;
use Symfony\Component\Semaphore\Semaphore;
use Symfony\Component\Semaphore\Store\RedisStore;

/** A semaphore must give the same outcomes on Symfony's RedisStore and on our stores. */
final class SemaphoreParityTest extends TestCase
{
	public static function stores(): iterable
	{
		yield 'RedisStore' => [$theirs = fn () => new RedisStore(Redis::shared()->predis())];
		yield 'redislock' => [$ours = fn () => new SemaphoreStore(Redis::shared()->client(timeout: 30.0))];
		yield 'migrating' => [fn () => new MigratingSemaphoreStore($ours(), $theirs())];
	}

	protected function setUp(): void
	{
		Redis::shared()->command('FLUSHALL');
	}

	#[DataProvider('stores')]
	public function testWeights($store): void
	{
		foreach ([60.0, 365 * 86400.0] as $ttl) {
			[$a, $b, $c] = array_map(fn ($n) => new Semaphore(new Key('a', 3, $n), $store(), $ttl), [2, 2, 1]);
			$this->assertSame([true, true, false, true], [$a->acquire(), $a->acquire(), $b->acquire(), $c->acquire()]);
			$a->refresh();
			$b->release();
			$this->assertSame([true, false], [$a->isAcquired(), $b->isAcquired()]);
			unset($a);
			$this->assertTrue($b->acquire());
		}
	}

	#[DataProvider('stores')]
	public function testEveryCopyOfAKeyHoldsThePermits($store): void
	{
		$isFree = fn () => (new Semaphore(new Key('a', 2), $store()))->acquire();
		foreach ([[], ['refresh'], ['acquire', 'refresh', 'refresh']] as $calls) {
			foreach ([true, false] as $byOriginal) {
				$original = new Semaphore($key = new Key('a', 2, 2), $store(), 60.0, false);
				$this->assertTrue($original->acquire());
				$text = serialize($key);
				$copy = fn () => new Semaphore(unserialize($text), $store(), 60.0, false);
				array_map(fn ($call) => $copy()->$call(), $calls);
				$this->assertSame([true, true, false], [$copy()->isAcquired(), $original->isAcquired(), $isFree()]);
				($byOriginal ? $original : $copy())->release();
				$this->assertSame([false, false, true], [$copy()->isAcquired(), $original->isAcquired(), $isFree()]);
			}
		}
		$this->expectException(SemaphoreExpiredException::class);
		$copy()->refresh();
	}

	#[DataProvider('stores')]
	public function testThePermitIsFreeWhenReleaseReturns($store): void
	{
		$observer = Redis::shared()->predis();
		$semaphore = new Semaphore(new Key('a', 1), $store());
		foreach (['new connection', 'used connection'] as $round) {
			$semaphore->acquire();
			$this->assertGreaterThan(0, $observer->exists('{a}:weight', 'test:a:semaphore'));
			$this->assertSame('OK', $observer->executeRaw(['CLIENT', 'PAUSE', '100', 'WRITE']));
			$semaphore->release();
			$this->assertSame(0, $observer->exists('{a}:weight', 'test:a:semaphore'), $round);
		}
	}

	public function testTheAliasLastsAsLongAsThePermitAfterAShortRefresh(): void
	{
		[$redis, $store] = [Redis::shared()->predis(), new SemaphoreStore(Redis::shared()->client(timeout: 30.0))];
		$store->save($key = new Key('a', 1), 3000);
		$store->putOffExpiration(unserialize(serialize($key)), 60);
		$end = fn ($name) => $redis->executeRaw(['PEXPIRETIME', $name]);
		$alias = 'test:semaphore-alias:' . hash('sha256', $key->getState(SemaphoreStore::class));
		$this->assertGreaterThan(0, $end('test:a:semaphore'));
		$this->assertGreaterThanOrEqual($end('test:a:semaphore'), $end($alias));
	}

	public function testACopyCanReleaseWhereverItsRefreshFailed(): void
	{
		$clock = $this->createStub(ClockInterface::class);
		$clock->method('now')->willReturnCallback(function () use (&$client, &$countdown) {
			if (--$countdown === 0) {
				$client->failure = new ConnectionException('down');
			}
			return new \DateTimeImmutable('2030-01-01');
		});
		for ($step = 1, $failed = true; $failed; $step++) {
			$countdown = -1;
			$store = new SemaphoreStore($client = new FakeClient($clock));
			$store->save($key = new Key('a', 1), 300);
			$countdown = $step;
			try {
				$store->putOffExpiration($copy = unserialize(serialize($key)), 300);
				$failed = false;
			} catch (ConnectionException) {
			}
			[$countdown, $client->failure] = [-1, null];
			$store->delete($copy);
			$this->assertFalse($client->inspect('a:semaphore')['held'], "step $step");
		}
	}

	/** Symfony's store would release the parent's permit. */
	public function testAForkedChildOwnsNothing(): void
	{
		$semaphore = new Semaphore(new Key('a', 1), new SemaphoreStore(Redis::shared()->client()));
		$semaphore->acquire();
		$child = Child::fork(fn ($_, $say) => $say(json_encode([$semaphore->isAcquired(), $semaphore->release()])));
		$this->assertSame('[false,null]', $child->listen());
		$child->wait();
		$this->assertTrue($semaphore->isAcquired());
	}
}
