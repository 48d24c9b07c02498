<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Locks;

use RedisLock\LockProvider;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;

/**
 * Finds the tenant of a received message's deduplication lock. Messenger releases that lock outside the application's
 * middleware, where the tenant has not been entered yet, or has been left again. This middleware runs inside.
 *
 * @internal
 */
final class TenantMiddleware implements MiddlewareInterface
{
	/** @param ClientPerKey<LockProvider> $clients */
	public function __construct(private readonly ClientPerKey $clients)
	{
	}

	/** With onlyDeduplicateInQueue, Messenger releases the lock before the application's middleware has run. */
	public function onReceived(WorkerMessageReceivedEvent $event): void
	{
		$stamp = $event->getEnvelope()->last(DeduplicateStamp::class);
		if ($stamp?->onlyDeduplicateInQueue()) {
			$this->clients->allowPostponing($stamp->getKey());
		}
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		$stamp = $envelope->last(DeduplicateStamp::class);
		// The Key of a message that this process dispatches already has the client that took its lock.
		if ($stamp !== null && $envelope->last(ConsumedByWorkerStamp::class) !== null) {
			$this->clients->follow($stamp->getKey());
		}
		return $stack->next()->handle($envelope, $stack);
	}
}
