<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Unique;

/**
 * A lock that tells UniqueJobs when it is acquired for a unique job. The locks of other cache drivers do not.
 *
 * @internal
 */
interface FollowedLock
{
}
