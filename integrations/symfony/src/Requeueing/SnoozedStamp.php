<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;

/**
 * Marks a message that is being requeued, so that a release of this lock may end its delay.
 *
 * @internal
 */
final class SnoozedStamp implements NonSendableStampInterface
{
	/** @param bool $isPending no release may wake it yet, because its worker has not finished with it */
	public function __construct(public readonly string $lock, public readonly bool $isPending = false)
	{
	}
}
