<?php

declare(strict_types=1);

use RedisLock\Client;
use RedisLock\CountingSemaphore;
use RedisLock\LockProvider;
use RedisLock\MutexSet;
use RedisLock\ReadWriteMutex;

/** Passes each call on to a real client, and counts those of inspect(). */
final class CountingClient implements LockProvider
{
	public int $inspections = 0;

	public function __construct(private readonly Client $client)
	{
	}

	public function inspect(string $name, bool $details = false): array
	{
		$this->inspections++;
		return $this->client->inspect($name, $details);
	}

	public function lock(...$arguments): ReadWriteMutex
	{
		return $this->client->lock(...$arguments);
	}

	public function semaphore(...$arguments): CountingSemaphore
	{
		return $this->client->semaphore(...$arguments);
	}

	public function locks(...$arguments): MutexSet
	{
		return $this->client->locks(...$arguments);
	}

	public function release(...$arguments): bool
	{
		return $this->client->release(...$arguments);
	}

	public function renew(...$arguments): bool
	{
		return $this->client->renew(...$arguments);
	}

	public function forceRelease(string $name): bool
	{
		return $this->client->forceRelease($name);
	}
}
