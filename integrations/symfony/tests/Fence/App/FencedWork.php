<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use RedisLock\Symfony\Messenger\Locked;

#[Locked('a', ttl: 3600.0, fenceWrites: true)]
final class FencedWork extends Work
{
}
