<?php

declare(strict_types=1);

namespace RedisLock\Async;

use RuntimeException;

/** The promise or coroutine was cancelled while it waited for a lock. The lock was not acquired. */
final class CancelledException extends RuntimeException
{
}
