<?php

declare(strict_types=1);

namespace RedisLock\Async;

use RuntimeException;

/**
 * The promise or coroutine was cancelled while it waited for a lock. The lock was not acquired.
 *
 * PHPStan reports a catch block for this exception as dead code (catch.neverThrown), so ignore that report.
 */
final class CancelledException extends RuntimeException
{
}
