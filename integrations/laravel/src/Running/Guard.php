<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Running;

/**
 * What a checkpoint asks of the work under its locks.
 *
 * @internal
 */
interface Guard
{
	/** Throws a LostException if a lock is lost, the work may not go on, and it can be stopped here. */
	public function checkpoint(bool $atCommit): void;

	/** Cleans up once if the work has been interrupted. */
	public function handleInterruption(): void;
}
