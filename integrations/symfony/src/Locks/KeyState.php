<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Locks;

/**
 * The names under which the stores keep their state in a Key. Serialized keys contain them, so they must never change.
 *
 * @internal
 */
final class KeyState
{
	/** The owner token and the fencing token. */
	public const LOCK = 'RedisLock\Symfony\LockStore';

	/** The first owner token of the permits. */
	public const SEMAPHORE = 'RedisLock\Symfony\SemaphoreStore';

	/** The Key holds the lock in both stores of a migration. */
	public const MIGRATING_LOCK = 'RedisLock\Symfony\MigratingLockStore';

	/** The Key holds permits in both stores of a migration. */
	public const MIGRATING_SEMAPHORE = 'RedisLock\Symfony\MigratingSemaphoreStore';
}
