<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

/**
 * Whether the snapshot of a transaction on MySQL has all commits of a lock's earlier holders.
 *
 * A transaction sees its own writes, so the claim only locks an existing row. The token is written after the row's
 * version in the snapshot has been compared with the current one, or else before the commit or a statement that may
 * commit. If the token had to be written without a comparison, later reads under that lock count as old.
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
