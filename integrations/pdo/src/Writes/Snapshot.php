<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

/**
 * Whether the snapshot of a transaction on MySQL has all commits of a lock's earlier holders.
 *
 * To find out, we compare the snapshot's version of the lock's row with the current one. Our own write would hide the
 * snapshot's version, so the claim at first only locks an existing row. The token is written after the comparison, or
 * else before the commit or a statement that may commit. If the token had to be written without a comparison, later
 * reads under that lock count as outdated.
 *
 * @internal
 */
enum Snapshot
{
	case Current;

	case Outdated;

	/**
	 * The transaction had to write the lock's row before its first plain read, so we can no longer see the snapshot's
	 * version of that row.
	 */
	case Unknown;
}
