<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Bus;

use RedisLock\Symfony\Handling\GatedStack;
use RedisLock\Symfony\Handling\Gatekeeper;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;

/**
 * Gives a GatedStack to the middleware that the application has listed before LockMiddleware.
 *
 * @internal
 */
final class GatedStackMiddleware implements MiddlewareInterface
{
	public function __construct(private readonly Gatekeeper $locks)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$stack = new GatedStack($this->locks, $stack, mayLackGate: false);
		return $stack->next()->handle($envelope, $stack);
	}
}
