<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Testing;

use PHPUnit\Framework\Assert;
use RedisLock\MutexFactory;
use RedisLock\Pdo\Writes\Takeover;
use RedisLock\Symfony\Locks\LockName;

/**
 * Add this trait to a KernelTestCase in order to test what happens when a handler or a callback loses its lock.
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
	 * @param callable(): T $callback runs the work in this process, for example with a ReceivedStamp
	 * @return T|null null if the callback has thrown the rejection, which this method catches
	 */
	protected function loseLock(string $name, callable $callback): mixed
	{
		$takeover = new Takeover($name, static function () use ($name): ?int {
			// Only ask now, because a request of the test's browser reboots the kernel.
			$client = static::getContainer()->get(MutexFactory::class);
			$client->forceRelease(LockName::fit($name));
			$lock = $client->lock(LockName::fit($name), 30.0);
			$fence = $lock->acquire();
			$lock->release();
			return $fence;
		});
		$result = $takeover->during($callback);
		$failure = $takeover->failure();
		if ($failure !== null) {
			// The worker and the kernel catch the error of a lock that cannot be created, so let it name the cause.
			static::getContainer()->get(MutexFactory::class)->lock(LockName::fit($name), 30.0);
		}
		Assert::assertTrue($failure === null, (string) $failure);
		return $result;
	}
}
