<?php

declare(strict_types=1);

namespace RedisLock\Pdo;

use RedisLock\RedisLockException;
use RuntimeException;
use Throwable;

/**
 * A hook of the database layer, such as Eloquent's afterCommit(), has failed to use a lock. Do not repeat the work,
 * because it was stored before that hook ran. getPrevious() returns the hook's exception.
 */
final class AfterCommitException extends RuntimeException
{
	/**
	 * Wraps a hook's exception if the caller would take it for ours, and so conclude that nothing was stored.
	 *
	 * @internal
	 */
	public static function ifMisleading(Throwable $problem): Throwable
	{
		$misleads = $problem instanceof RedisLockException || $problem instanceof StaleFenceException
			|| $problem instanceof CannotFenceException || $problem instanceof NotInTransactionException;
		$message = 'A hook of the commit has failed. If that hook runs after the commit, the work is stored, so do not '
			. "repeat it. The hook's error: {$problem->getMessage()}";
		return $misleads ? new self($message, 0, $problem) : $problem;
	}
}
