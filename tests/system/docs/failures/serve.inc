<?php

/* The daemon's work, for the example in docs/extension/workers.md. */

declare(strict_types=1);

function serve(RedisLock $lock): void
{
	echo "serving\n";
}
