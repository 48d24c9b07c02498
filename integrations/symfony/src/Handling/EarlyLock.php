<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use RedisLock\Symfony\Requirements\Requirement;
use Throwable;

/**
 * The attempt to lock a synchronous message before the middleware. A middleware may still queue the message or name
 * another lock, so the attempt's result only counts if the message is then handled under this lock.
 *
 * @internal
 */
final class EarlyLock
{
	public ?Throwable $failure = null;

	/** @param bool $isInherited an earlier message has left the lock, and its work is not committed yet */
	public function __construct(
		public readonly object $message,
		public readonly Requirement $required,
		public readonly bool $isInherited,
	) {
	}

	/** Whether the lock is still the right one, now that this message has reached its handler. */
	public function suits(object $message, ?Requirement $required): bool
	{
		if ($required === null) {
			// Keep the lock if this is a different message, which a middleware may pass on before the locked message.
			return $message !== $this->message;
		}
		return $required->names === $this->required->names && $required == $this->required;
	}
}
