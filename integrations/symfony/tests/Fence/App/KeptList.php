<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use RedisLock\Symfony\Messenger\Locked;

#[Locked(['a', 'b'], ttl: 3600.0, keepForRetry: true)]
final class KeptList extends Work
{
}
