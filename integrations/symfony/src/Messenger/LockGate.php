<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Closure;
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
	/** @param Closure(): LockMiddleware $locks lazy, because its logger may depend on a bus that is built by hand */
	public function __construct(private readonly Closure $locks)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return ($this->locks)()->handleUnsent($envelope, $stack);
	}
}
