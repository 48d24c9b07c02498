<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * Replaces phpversion('redislock') for the polyfill. The other packages use the number to check that their own version
 * matches.
 *
 * @internal
 */
final class Version
{
	public const NUMBER = '3.1.0';
}
