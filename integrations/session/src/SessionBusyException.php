<?php

declare(strict_types=1);

namespace RedisLock\Session;

use RedisLock\NotAcquiredException;

/** The session did not start: other requests held it for the whole wait, or too many are waiting for it. */
final class SessionBusyException extends NotAcquiredException
{
}
