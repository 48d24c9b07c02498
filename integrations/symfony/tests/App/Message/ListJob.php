<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\App\Message;

use RedisLock\Symfony\Messenger\Locked;

#[Locked(['job:{account}', 'job:x', 'job:y'], ttl: 3.0)]
final class ListJob extends AnyJob
{
}
