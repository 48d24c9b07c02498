<?php
declare(strict_types=1);

namespace RedisLock\Pdo\Writes;

use LogicException;

/**
 * once() has skipped a marked id. No retry can change that.
 *
 * @internal
 */
final class UnfinishedException extends LogicException
{
}
