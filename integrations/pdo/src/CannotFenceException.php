<?php
declare(strict_types=1);

namespace RedisLock\Pdo;

use LogicException;

/** A statement was not run, because it cannot be fenced without changing its meaning. The message says what to do. */
class CannotFenceException extends LogicException
{
}
