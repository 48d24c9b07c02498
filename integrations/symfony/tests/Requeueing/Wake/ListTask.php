<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

use RedisLock\Symfony\Messenger\Locked;

#[Locked(['b', 'a'])]
final class ListTask extends Task
{
}
