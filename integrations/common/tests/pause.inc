<?php

/* The pause before a repeat tells a test of that repeat. PHP prefers a function of the caller's namespace. */

declare(strict_types=1);

namespace RedisLock\Common\Retry;

function usleep(int $microseconds): void
{
	($GLOBALS['before_repeat'] ?? null)?->__invoke();
	\usleep($microseconds);
}
