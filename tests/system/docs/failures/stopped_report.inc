<?php

/* The reader's work, during which the worker is asked to stop. */

declare(strict_types=1);

function buildReport(): void
{
	posix_kill(getmypid(), SIGTERM);
	echo "report built\n";
}
