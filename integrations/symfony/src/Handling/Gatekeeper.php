<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\StackInterface;

/**
 * What a gate calls for a message that has passed send_message without being sent.
 *
 * @internal
 */
interface Gatekeeper
{
	/**
	 * Runs the rest of the bus under the message's lock, if it names one.
	 *
	 * @param bool $isOnlyGate the bus lacks LockMiddleware, so this gate is the earliest place for a lock
	 */
	public function handleUnsent(Envelope $envelope, StackInterface $stack, bool $isOnlyGate = false): Envelope;
}
