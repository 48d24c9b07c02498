<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use RuntimeException;

/**
 * A message cannot be requeued, for example because its serializer only decodes, or because other consumer groups
 * would handle the copy. A retry would be no better, so the worker has to keep the message.
 *
 * @internal
 */
final class UnsendableException extends RuntimeException
{
}
