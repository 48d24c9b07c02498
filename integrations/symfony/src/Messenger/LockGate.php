<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Closure;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\MiddlewareInterface;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;

/**
 * Stands behind send_message. A message that gets here was not sent, so it needs its lock.
 *
 * @internal
 */
final class LockGate implements MiddlewareInterface
{
	/** @param (Closure(): LockFactory)|null $deduplication the factory of Symfony's deduplicate_middleware */
	public function __construct(private readonly LockMiddleware $locks, private readonly ?Closure $deduplication = null)
	{
	}

	public function handle(Envelope $envelope, StackInterface $stack): Envelope
	{
		return $this->locks->handleUnsent($envelope, $stack, fn () => $this->allowDuplicates($envelope));
	}

	/** The message has not run. Its deduplication lock would make Symfony drop the sender's next attempt. */
	private function allowDuplicates(Envelope $envelope): void
	{
		$stamp = $envelope->last(DeduplicateStamp::class);
		if ($stamp !== null && $this->deduplication !== null && $envelope->last(ReceivedStamp::class) === null) {
			($this->deduplication)()->createLockFromKey($stamp->getKey())->release();
		}
	}
}
