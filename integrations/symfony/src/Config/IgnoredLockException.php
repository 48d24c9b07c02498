<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Config;

use LogicException;
use Symfony\Component\Messenger\Exception\UnrecoverableExceptionInterface;

/**
 * The application's code or its order of middleware would make the bundle ignore a lock or one of its options. The
 * handler has not run, and a deployment can correct the mistake, so a worker requeues the message.
 *
 * If the sender is itself a handler, its own message is not retried. Each retry would repeat that handler's work, only
 * to be refused again.
 *
 * @internal
 */
final class IgnoredLockException extends LogicException implements UnrecoverableExceptionInterface
{
}
