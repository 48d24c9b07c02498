<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Tests\NoRival;

/** The intended differences from Laravel's own lock, each with its reason. */
final class Differences
{
	/** Whether this part of the program's outcome may differ. */
	public static function allow(Program $program, string $part, array $ours, array $laravels): bool
	{
		// Laravel keeps the lock of a unique job that a rollback has removed, and drops the next attempt's dispatch.
		if ($part === 'unique follow-ups' && array_diff($laravels, $ours) === [] && $ours === array_unique($ours)) {
			return true;
		}
		// A retry would repeat that write, so once() flags the ID of a callback that throws, and the retry fails.
		if (
			$program->entry === 'queued job'
			&& $program->has('write on another database', inside: 'once')
			&& $program->has('throw on the first attempt', inside: 'once')
		) {
			return true;
		}
		// The caller only commits after the job has ended, and Fenced::once() refuses to run without a lock.
		return $program->entry === 'synchronous job in a transaction' && $program->has('once', inside: 'after commit');
	}

	/** Whether we refuse this step in a transaction. Programs leave it out there. */
	public static function refuseInTransaction(string $step): bool
	{
		// Its callback could read rows from before the lock, and would commit after the release.
		return $step === 'run()';
	}
}
