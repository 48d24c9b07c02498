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
 * Finds the tenant of a received message's deduplication lock. Messenger releases that lock before or after the
 * application's middleware, where no tenant is active. This middleware runs inside the application's middleware, while
 * the tenant is active.
 *
 * @internal
 */
final class TenantMiddleware implements MiddlewareInterface
{
	/** @param ClientPerKey<LockProvider> $clients */
	public function __construct(private readonly ClientPerKey $clients)
	{
	}

	/**
	 * Allows the release to be postponed, because with onlyDeduplicateInQueue, Messenger releases the lock before the
	 * application's middleware has entered the tenant.
	 */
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
		// Only handle received messages. If this process dispatches the message, its Key already has the client that
		// took the lock.
		if ($stamp !== null && $envelope->last(ConsumedByWorkerStamp::class) !== null) {
			$this->clients->follow($stamp->getKey());
		}
		return $stack->next()->handle($envelope, $stack);
	}
}
