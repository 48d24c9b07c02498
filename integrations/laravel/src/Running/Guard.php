<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Running;

/**
 * The methods that a checkpoint calls on work that runs under locks.
 *
 * @internal
 */
interface Guard
{
	/** Throws a LostException if a lock is lost, the work may not go on, and it can be stopped here. */
	public function checkpoint(bool $atCommit): void;

	/** Cleans up if the work has been interrupted. Further calls do nothing. */
	public function handleInterruption(): void;
}
