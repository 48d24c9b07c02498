<?php

/* The rate limit of docs/extension/shared-locks.md lets ten calls through, although each has released its permit. */

declare(strict_types=1);

require __DIR__ . '/held.inc';

foreach (range(2, 10) as $call) {
	eval(BLOCK);
}
throws(RuntimeException::class, fn () => eval(without_waits(BLOCK)), 'the eleventh call', 'limit is reached');
(new RedisLock\Client())->forceRelease('geocoder');
