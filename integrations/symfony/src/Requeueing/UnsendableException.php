<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use RuntimeException;

/**
 * A transport cannot send this message at all, for example because its serializer only decodes. A retry would fail in
 * the same way, so the worker has to keep the message.
 *
 * @internal
 */
final class UnsendableException extends RuntimeException
{
}
