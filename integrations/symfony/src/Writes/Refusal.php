<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Writes;

use RedisLock\Pdo\CannotFenceException;
use RedisLock\Symfony\Config\IgnoredLockException;
use Symfony\Component\Messenger\Exception\UnrecoverableExceptionInterface;
use Throwable;

/**
 * Sends a message to the failure transport at once. A retry would be refused too, but would first repeat what its
 * handler did before, such as a payment.
 *
 * @internal
 */
final class Refusal extends CannotFenceException implements UnrecoverableExceptionInterface
{
	/** Returns a refusal if one has caused the problem, and otherwise the problem itself. */
	public static function expose(Throwable $problem): Throwable
	{
		for ($cause = $problem; $cause !== null; $cause = $cause->getPrevious()) {
			if ($cause instanceof self || $cause instanceof IgnoredLockException) {
				return $cause === $problem ? $problem : new self($cause->getMessage(), 0, $problem);
			}
		}
		return $problem;
	}
}
