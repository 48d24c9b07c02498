<?php

/* The reader's work, for the exports in docs/extension. */

declare(strict_types=1);

function exportTable(string $table): void
{
	echo "exported $table\n";
}
