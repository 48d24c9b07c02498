<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use Closure;
use RedisLock\CountingSemaphore;
use RedisLock\LockProvider;
use RedisLock\MutexSet;
use RedisLock\ReadWriteMutex;

/**
 * Fetches the Client service at each request's first session lock, and passes the session handler's calls on to it. A
 * server that reuses its kernel would otherwise lock all sessions with its first tenant's client. The client is kept
 * for the whole request, because a session that is closed and reopened must lock the same key on the same server.
 *
 * @internal
 */
final class SessionClient implements LockProvider
{
	private ?LockProvider $client = null;

	/** @param Closure(): LockProvider $service */
	public function __construct(private readonly Closure $service)
	{
	}

	public function reset(): void
	{
		$this->client = null;
	}

	public function lock(mixed ...$arguments): ReadWriteMutex
	{
		return $this->client()->lock(...$arguments);
	}

	public function semaphore(mixed ...$arguments): CountingSemaphore
	{
		return $this->client()->semaphore(...$arguments);
	}

	public function locks(mixed ...$arguments): MutexSet
	{
		return $this->client()->locks(...$arguments);
	}

	public function release(#[\SensitiveParameter] mixed ...$arguments): bool
	{
		return $this->client()->release(...$arguments);
	}

	public function renew(#[\SensitiveParameter] mixed ...$arguments): bool
	{
		return $this->client()->renew(...$arguments);
	}

	public function forceRelease(mixed ...$arguments): bool
	{
		return $this->client()->forceRelease(...$arguments);
	}

	public function inspect(mixed ...$arguments): array
	{
		return $this->client()->inspect(...$arguments);
	}

	private function client(): LockProvider
	{
		return $this->client ??= ClientFactory::withoutFences(($this->service)());
	}
}
