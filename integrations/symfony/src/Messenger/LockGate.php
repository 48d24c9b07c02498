<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;

/**
 * Stands behind send_message. A message that gets here was not sent, so it needs its lock.
 *
 * @internal
 */
final class LockGate implements MiddlewareInterface
{
	public function __construct(private readonly LockMiddleware $locks)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return $this->locks->handleUnsent($envelope, $stack);
	}
}
