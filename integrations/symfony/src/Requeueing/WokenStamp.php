<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/**
 * Marks a received message whose delay was ended early.
 *
 * @internal
 */
final class WokenStamp implements NonSendableStampInterface
{
}
