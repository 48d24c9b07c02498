<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

/**
 * Whether the snapshot of a transaction on MySQL has all commits of a lock's earlier holders.
 *
 * @internal
 */
enum Snapshot
{
	case Current;

	case Outdated;

	/** The transaction had to write the lock's row before its first plain read, which hides the evidence. */
	case Unknown;
}
