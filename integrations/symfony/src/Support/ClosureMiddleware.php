<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Support;

use Closure;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Middleware\StackMiddleware;

/**
 * Takes the place of the rest of a bus. dispatch_after_current_bus calls it when a deferred message has its turn.
 *
 * @internal
 */
final class ClosureMiddleware implements MiddlewareInterface
{
	/** @param Closure(Envelope): Envelope $handle */
	private function __construct(private readonly Closure $handle)
	{
	}

	/** @param Closure(Envelope): Envelope $handle */
	public static function stack(Closure $handle): StackInterface
	{
		return new StackMiddleware(new self($handle));
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return ($this->handle)($envelope);
	}
}
