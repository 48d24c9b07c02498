<?php

declare(strict_types=1);

namespace RedisLock\Symfony;

use Closure;
use RedisLock\MutexFactory;

/** @internal Delegates until its callers use Timeouts. */
final class Stalls
{
	public static function retry(MutexFactory $client, Closure $call): mixed
	{
		return Timeouts::retry($client)->call($call);
	}

	public static function acquire(MutexFactory $client, Closure $acquire, float $wait, float $limit = INF): ?int
	{
		return Timeouts::retry($client, $limit)->acquire(static fn (float $wait) => $acquire($wait), $wait);
	}

	public static function release(MutexFactory $client, Closure $release, bool $waitOutStall = true): bool
	{
		return Timeouts::retryAfterWork($client, $waitOutStall)->release($release);
	}
}
