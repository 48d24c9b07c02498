<?php

/* The daemon's work, for the example in docs/extension/README.md. */

declare(strict_types=1);

function serve(RedisLock $lock): void
{
	echo "serving\n";
}
