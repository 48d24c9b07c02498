<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;

/** Decorates deduplicate_middleware, and gives every message the same stamp. */
final class Stamping implements MiddlewareInterface
{
	public function __construct(private readonly MiddlewareInterface $inner)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return $this->inner->handle($envelope->with(new DeduplicateStamp('all')), $stack);
	}
}
