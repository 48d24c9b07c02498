<?php

/* The reader's work, for the examples that build a report. */

declare(strict_types=1);

function buildReport(): string
{
	echo "report built\n";
	return '';
}
