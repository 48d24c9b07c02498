<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Symfony\Component\Messenger\Stamp\StampInterface;

/**
 * With the count 0, it marks a message whose sender has taken the lock. Workers of 1.9.3 also count requeues in it.
 *
 * @internal
 */
final class ContentionStamp implements StampInterface
{
	public function __construct(public readonly int $count)
	{
	}
}
