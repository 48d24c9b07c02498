<?php

/* The reader's work, for the examples in docs/extension/README.md and docs/recipes/web-requests.md. */

declare(strict_types=1);

function buildReport(): string
{
	echo "report built\n";
	return '';
}
