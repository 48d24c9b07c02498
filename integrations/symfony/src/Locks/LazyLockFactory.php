<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Locks;

use Closure;
use Symfony\Component\Lock\Key;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\SharedLockInterface;

/**
 * Messenger's DeduplicateMiddleware is created for every dispatch, but few messages need its store. A lazy service
 * cannot replace this class, because PHP 8.4's proxies refuse a factory that returns a subclass with properties.
 *
 * @internal
 */
final class LazyLockFactory extends LockFactory
{
	/** @param Closure(): LockFactory $factory */
	public function __construct(private readonly Closure $factory)
	{
	}

	public function createLockFromKey(Key $key, ?float $ttl = 300.0, bool $autoRelease = true): SharedLockInterface
	{
		return ($this->factory)()->createLockFromKey($key, $ttl, $autoRelease);
	}
}
