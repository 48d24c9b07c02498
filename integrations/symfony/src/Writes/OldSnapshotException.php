<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use Doctrine\DBAL\Exception\RetryableException;
use RuntimeException;

/** A handler has not run, because its sender's transaction cannot see the previous holder's writes. Repeat it. */
final class OldSnapshotException extends RuntimeException implements RetryableException
{
}
