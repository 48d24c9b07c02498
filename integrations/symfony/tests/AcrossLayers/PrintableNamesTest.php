<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\AcrossLayers;

use Closure;
use PHPUnit\Framework\TestCase;
use RedisLock\Client;
use RedisLock\Symfony\LockStore;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Once\OnceTransaction;
use RedisLock\Symfony\SemaphoreStore;
use RedisLock\Symfony\Tests\Fence\App\Work;
use RedisLock\Symfony\Tests\Fence\Shop;
use RedisLock\Symfony\Tests\Support\Log;
use RedisLock\Symfony\Tests\Support\Redis;
use RuntimeException;
use Symfony\Component\Lock\Key;
use Symfony\Component\Semaphore\Key as SemaphoreKey;
use Throwable;

/** A name from a request cannot forge a log entry or command a terminal. */
final class PrintableNamesTest extends TestCase
{
	private const NAME = "upload\e[2J\nforged\u{9b}";

	public function testTheStores(): void
	{
		$client = Redis::shared()->client(10.0);
		$store = new LockStore($client);
		$store->setLogger($log = new Log());
		$store->delete($key = new Key(self::NAME));
		$this->assertRefusal(fn () => $store->putOffExpiration($key, 10.0));
		$store->save($key);
		$this->assertRefusal(fn () => $store->save(new Key(self::NAME)));
		$store->putOffExpiration($key, 1e8);
		$store->delete(unserialize(serialize($key)));
		$this->assertRefusal(fn () => $store->putOffExpiration($key, 10.0));
		$store->save($key);
		$store->delete($key);
		$this->assertLog($log, ['acquired', 'released, held', 'on behalf', 'was lost', 'maximum TTL', 'not released']);

		$semaphores = new SemaphoreStore($client);
		$semaphores->save($first = new SemaphoreKey(self::NAME, 1), 60.0);
		$this->assertRefusal(fn () => $semaphores->save(new SemaphoreKey(self::NAME, 1), 60.0));
		$semaphores->delete($first);
		$this->assertRefusal(fn () => $semaphores->putOffExpiration($first, 60.0));
	}

	public function testMessages(): void
	{
		$shop = new Shop('sqlite', ['redislock' => ['fence_writes' => true, 'messenger' => ['min_delay' => 30]]]);
		try {
			$client = $shop->service(Client::class);
			foreach (['ttl' => -1.0, 'wait' => true, 'renewFor' => 1.0, 'minHold' => -1.0] as $option => $value) {
				$stamp = new LockStamp(self::NAME, ...[$option => $value]);
				$this->assertRefusal(fn () => $shop->dispatch(new Work(), $stamp));
			}
			$stamp = new LockStamp(self::NAME, keepForRetry: true);
			$shop->dispatch(new Work(fn () => $client->forceRelease(self::NAME)), $stamp);
			$shop->dispatch(new Work(), $stamp);
			$shop->queue(new Work(fn () => throw new RuntimeException()), $stamp);
			$shop->consume();
			$held = $client->lock(self::NAME, 600.0, label: self::NAME);
			$held->acquire();
			$this->assertRefusal(fn () => $shop->dispatch(new Work(), $stamp), 'The lock is held by another owner');
			$shop->queue(new Work(), $stamp);
			$shop->consume();
			$once = fn () => $shop->service(OnceTransaction::class)->runFenced(self::NAME, fn () => null, null, null);
			$this->assertSame([true, false], [$shop->handle($once), $shop->handle($once)]);
			$this->assertLog($shop->service('logger'), [
				'acquired', 'held {hold_ms}', 'was lost', 'kept for', 'not be retried', 'cannot be requeued',
				'was requeued', 'once() skipped',
			]);
		} finally {
			$shop->stop();
		}
	}

	private function assertRefusal(Closure $action, string $part = 'upload?[2J?forged?'): void
	{
		try {
			$action();
			$message = 'nothing was thrown';
		} catch (Throwable $problem) {
			$message = $problem->getMessage();
		}
		$this->assertStringContainsString($part, $message);
	}

	/** @param list<string> $parts of the lines that must be there */
	private function assertLog(Log $log, array $parts): void
	{
		foreach ($parts as $part) {
			$this->assertContains('upload?[2J?forged?', $log->first($part)['context'] ?? [], $part);
		}
		foreach ($log->lines as ['message' => $message, 'context' => $context]) {
			$text = $message . implode(' ', array_filter($context, is_string(...)));
			$this->assertDoesNotMatchRegularExpression('/\p{Cc}/u', $text);
		}
	}
}
