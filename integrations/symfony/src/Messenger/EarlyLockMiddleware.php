<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;

/**
 * Follows LockMiddleware on a bus that lists it. The application expects the middleware after it to run under the lock.
 *
 * @internal
 */
final class EarlyLockMiddleware implements MiddlewareInterface
{
	public function __construct(private readonly LockMiddleware $locks)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$this->locks->lockEarly($envelope);
		return $stack->next()->handle($envelope, $stack);
	}
}
