<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

use Closure;
use Generator;
use LogicException;
use RedisLock\LostException;
use RedisLock\Pdo\StaleFenceException;
use RedisLock\Pdo\Table\Claim;
use ReflectionFunction;
use Throwable;

/**
 * The rules for a callback that Fenced::run() has in common in both frameworks.
 *
 * @internal
 */
final class Callbacks
{
	/** Names the callback in logs and in its lock's holder details. A built-in function has no place in the source. */
	public static function label(Closure $callback): string
	{
		$source = new ReflectionFunction($callback);
		$file = $source->getFileName();
		return $file === false ? "{$source->getName()}()" : basename($file) . ":{$source->getStartLine()}";
	}

	public static function refuseGenerator(mixed $result): void
	{
		if ($result instanceof Generator) {
			throw new LogicException('The callback returned a generator, which would run without the lock. '
				. 'Do the work inside the callback, and return an array.');
		}
	}

	/**
	 * Warns if an inner lock's exception ends a callback that has written, because it tells the caller of run() that
	 * nothing has run. It warns each time, so that the log shows whose work may have been repeated.
	 *
	 * @param Closure(string): mixed $warn
	 */
	public static function warnOfInnerLock(string $label, ?Claim $claim, Throwable $problem, Closure $warn): void
	{
		if ($claim === null || !$claim->hasWritten) {
			return;
		}
		try {
			$warn(Printable::text("redislock: the callback at $label had already written under the lock "
				. "\"$claim->name\" when an inner lock failed, so a retry can repeat what it has committed. "
				. 'Acquire all locks before you write. If the inner work is optional, you can instead catch its '
				. "exception inside the callback. The inner lock said: {$problem->getMessage()}"));
		} catch (Throwable) {
			// A broken log must not replace the exception.
		}
	}

	/**
	 * Finds a lost lock or a rejected write among the causes of an exception. A query, a view, a flush or the
	 * application can wrap those in an exception that the caller of run() would not catch.
	 */
	public static function findLoss(Throwable $problem): ?LostException
	{
		if ($problem instanceof LostException) {
			return $problem;
		}
		for ($cause = $problem; $cause !== null; $cause = $cause->getPrevious()) {
			if ($cause instanceof LostException || $cause instanceof StaleFenceException) {
				$loss = new LostException($cause->getMessage(), 0, $problem);
				$loss->leaseExpired = $cause instanceof LostException && $cause->leaseExpired;
				return $loss;
			}
		}
		return null;
	}
}
