<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use RedisLock\Pdo\CannotFenceException;
use Symfony\Component\Messenger\Exception\UnrecoverableExceptionInterface;

/**
 * Sends a message to the failure transport at once. A retry would be refused too, but would first repeat what its
 * handler did before, such as a payment.
 *
 * @internal
 */
final class Refusal extends CannotFenceException implements UnrecoverableExceptionInterface
{
}
