<?php
declare(strict_types=1);

namespace Illuminate\Queue;

/** Laravel's worker sleeps for a second after each poll that fails, and has no option for that. */
function sleep(int|float $seconds): int
{
	return 0;
}
