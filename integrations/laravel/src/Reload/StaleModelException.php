<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use LogicException;

/**
 * Refuses a save that would overwrite another holder's change. The job is not retried, because it would repeat what it
 * has done so far, and may get the same model from its payload.
 *
 * @internal
 */
final class StaleModelException extends LogicException
{
}
