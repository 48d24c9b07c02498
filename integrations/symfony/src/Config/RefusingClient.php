<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use Error;
use RedisLock\LockProvider;

/**
 * The client for the DSN "in-memory" outside development and tests. It only throws when it is used, because a build may
 * create the application's services with that DSN.
 *
 * @internal
 */
final class RefusingClient implements LockProvider
{
	public function lock(mixed ...$arguments): never
	{
		self::refuse();
	}

	public function semaphore(mixed ...$arguments): never
	{
		self::refuse();
	}

	public function locks(mixed ...$arguments): never
	{
		self::refuse();
	}

	public function release(#[\SensitiveParameter] mixed ...$arguments): never
	{
		self::refuse();
	}

	public function renew(#[\SensitiveParameter] mixed ...$arguments): never
	{
		self::refuse();
	}

	public function forceRelease(mixed ...$arguments): never
	{
		self::refuse();
	}

	public function inspect(mixed ...$arguments): never
	{
		self::refuse();
	}

	private static function refuse(): never
	{
		// An Error, because Symfony's Lock hides the message of an Exception behind its own.
		throw new Error('The DSN "in-memory" keeps no other process out, so it only works in development and tests. '
			. 'Set redislock.dsn to a Redis server, or enable framework.test if this environment only runs tests.');
	}
}
