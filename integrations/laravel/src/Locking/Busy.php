<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use Exception;
use RedisLock\Common\Support\Printable;
use RedisLock\Laravel\Cache\LiveLocks;
use RedisLock\NotAcquiredException;
use RuntimeException;
use Throwable;

/**
 * Creates the exception for work that finds its lock held, and has no queue to return to.
 *
 * @internal
 */
final class Busy
{
	public static function ofSynchronousJob(string $name, Terms $terms): Exception
	{
		$outcome = 'This job is running synchronously, so it cannot be released back onto a queue';
		return self::exception($name, $terms, $outcome);
	}

	public static function ofCallback(string $name, Terms $terms): Exception
	{
		return self::exception($name, $terms, self::outcomeOfCallback());
	}

	/**
	 * Whether the exception means that a lock was held. Without the extension, the exception has no class of its own,
	 * so only a callback's exception is recognized, by its message.
	 */
	public static function is(Throwable $problem): bool
	{
		return class_exists(NotAcquiredException::class)
			? $problem instanceof NotAcquiredException
			: str_contains($problem->getMessage(), self::outcomeOfCallback());
	}

	private static function outcomeOfCallback(): string
	{
		return class_exists(NotAcquiredException::class)
			? 'The callback has not run'
			: 'The callback has not run, and NotAcquiredException only exists with the extension or redislock/polyfill';
	}

	private static function exception(string $name, Terms $terms, string $outcome): Exception
	{
		// Check that the class exists, because tests and local development may have neither the extension nor the
		// polyfill.
		$class = class_exists(NotAcquiredException::class) ? NotAcquiredException::class : RuntimeException::class;
		$isOurs = $terms->limit === null && app(LiveLocks::class)->holds($name);
		return new $class(sprintf(
			'The lock "%s" is held by %s. %s. Catch this exception, or use waitFor() to wait %sfor a holder in another '
				. 'process.%s',
			Printable::text($name),
			$terms->limit === null ? app(LiveLocks::class)->holder($name) : 'as many owners as atMost() allows',
			$outcome,
			$terms->wait > 0 ? 'longer ' : '',
			$isOurs ? ' Locks are not re-entrant, so waiting cannot help if the caller is the holder.' : '',
		));
	}
}
