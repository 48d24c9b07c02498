<?php
declare(strict_types=1);

namespace RedisLock\Tests\Recovery;

use RuntimeException;

/** A worker has ended instead of answering. The code is its exit status. */
final class Exited extends RuntimeException
{
}
