<?php

declare(strict_types=1);

namespace RedisLock\Polyfill;

/**
 * Stands in for phpversion('redislock'), with which the other packages check that they match their locks.
 *
 * @internal
 */
final class Version
{
	public const NUMBER = '3.1.0';
}
