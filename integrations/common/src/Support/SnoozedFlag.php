<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

use RedisLock\LockProvider;
use ValueError;

/**
 * A flag in Redis that says that jobs or messages may be snoozed for a lock. When a lock without this flag is released,
 * nobody needs to search the queue.
 *
 * The flag is itself stored as a lock, because a Client can store nothing else. All workers use the same owner token
 * for it.
 *
 * @internal
 */
final class SnoozedFlag
{
	private const OWNER = 'parked';
	private const LONGEST_QUORUM_TTL = 120.0;

	private readonly string $name;

	public function __construct(private readonly LockProvider $client, string $tag)
	{
		$this->name = "redislock:parked:$tag";
	}

	public function setFor(float $seconds): void
	{
		try {
			$this->renewOrAcquire($seconds);
		} catch (ValueError) {
			$this->renewOrAcquire(self::LONGEST_QUORUM_TTL);
		}
	}

	public function isSet(): bool
	{
		return $this->client->inspect($this->name)['held'];
	}

	private function renewOrAcquire(float $ttl): void
	{
		if ($this->client->renew($this->name, self::OWNER, $ttl)) {
			return;
		}
		$flag = $this->client->lock($this->name, $ttl);
		if ($flag->acquire(token: self::OWNER) !== null) {
			$flag->detach();
		}
	}
}
