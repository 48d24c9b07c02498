<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Cache;

use Illuminate\Cache\Limiters\ConcurrencyLimiterBuilder;

/**
 * What Cache::funnel() returns: at most so many at a time, and the others wait in a queue.
 *
 * @internal
 */
final class Funnel extends ConcurrencyLimiterBuilder
{
	protected function createLimiter(): FunnelLimiter
	{
		return new FunnelLimiter($this->connection->getStore(), (string) $this->name, (int) $this->maxLocks, (int) $this->releaseAfter);
	}
}
