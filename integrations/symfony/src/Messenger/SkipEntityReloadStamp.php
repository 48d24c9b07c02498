<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/**
 * Leaves the loaded Doctrine entities as they are when this synchronous message gets its lock. Its handler must then
 * refresh() what it is going to change, except for entities that it protects with optimistic locking.
 * Do not use it to change the logged-in user, because after refresh(), a session outlives a new password.
 */
final class SkipEntityReloadStamp implements NonSendableStampInterface
{
}
