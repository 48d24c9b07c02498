<?php

/* The reader's jobs, for the example in docs/extension/workers.md. */

declare(strict_types=1);

$jobs = ['first', 'second'];

function process(string $job): void
{
	echo "processed $job\n";
}
