<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;

/**
 * Acquires the lock of a message that has passed send_message without being sent, and is about to be handled.
 *
 * @internal
 */
final class LockGate implements MiddlewareInterface
{
	/**
	 * @param Closure(): Gatekeeper $locks lazy, because the routing may depend on a bus that is built by hand
	 * @param bool $standsAlone its bus has no LockMiddleware
	 */
	public function __construct(private readonly Closure $locks, private readonly bool $standsAlone = false)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return ($this->locks)()->handleUnsent($envelope, $stack, $this->standsAlone);
	}
}
