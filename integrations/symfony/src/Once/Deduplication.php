<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;

/**
 * Wraps deduplicate_middleware on a bus, so that DeduplicatedMessages sees each message that takes a lock there.
 *
 * @internal
 */
final class Deduplication implements MiddlewareInterface
{
	/** @param LockFactory $locks that of the wrapped middleware */
	public function __construct(
		private readonly MiddlewareInterface $inner,
		private readonly LockFactory $locks,
		private readonly DeduplicatedMessages $deduplicated,
	) {
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return $this->deduplicated->deduplicate($this->inner, $this->locks, $envelope, $stack);
	}
}
