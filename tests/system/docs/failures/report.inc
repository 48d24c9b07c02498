<?php

/* The reader's work, for the examples in docs/locks.md and docs/recipes.md. */

declare(strict_types=1);

function buildReport(): string
{
	echo "report built\n";
	return '';
}
