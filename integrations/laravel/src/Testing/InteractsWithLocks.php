<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Testing;

use Illuminate\Foundation\Bus\PendingDispatch;
use PHPUnit\Framework\Assert;
use RedisLock\Laravel\Cache\ArrayStore;
use RedisLock\Laravel\Cache\LockStores;
use RedisLock\Pdo\Writes\Takeover;

/**
 * Add this trait to a test case in order to test what happens when a job, a route or a callback loses its lock.
 *
 * Inside the transaction of RefreshDatabase, the first statement after the takeover by loseLock() is rejected even if
 * it only reads.
 *
 * @phpstan-ignore trait.unused (only tests use it)
 */
trait InteractsWithLocks
{
	/**
	 * Runs the callback, and lets a newer holder take over the lock just before the first fenced write or transaction
	 * under it. The test fails unless the fence then rejects the old holder. The lock is free afterwards.
	 *
	 * @template T
	 * @param callable(): T $callback runs the work in this process, for example with dispatchSync()
	 * @param string|null $store the lock's cache store, if the work chooses one with onStore()
	 * @return T|null null if the callback has thrown the rejection, which this method catches
	 */
	protected function loseLock(string $name, callable $callback, ?string $store = null): mixed
	{
		$takeover = new Takeover($name, static function () use ($name, $store): ?int {
			$stores = app(LockStores::class);
			$found = $stores->find($store);
			if ($found instanceof ArrayStore) {
				$found->lock($name)->forceRelease();
			} else {
				$stores->get($store)->client()->forceRelease($name);
			}
			$lock = $stores->fenced($found, $store, $name, lease: 30.0);
			$fence = $lock->acquire();
			$lock->release();
			return $fence;
		});
		$result = $takeover->during(static function () use ($callback): mixed {
			$result = $callback();
			// Drop a PendingDispatch here, because it only dispatches its job when it is destroyed.
			return $result instanceof PendingDispatch ? null : $result;
		});
		$failure = $takeover->failure();
		if ($failure !== null) {
			// Create the lock again, so that the test sees the exception if the lock cannot be created. The worker or
			// the kernel may have caught that exception the first time.
			$stores = app(LockStores::class);
			$stores->fenced($stores->find($store), $store, $name, lease: 30.0);
		}
		Assert::assertTrue($failure === null, (string) $failure);
		return $result;
	}
}
