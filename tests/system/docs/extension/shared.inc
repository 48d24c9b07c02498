<?php

/* The reader's work, for the examples in docs/extension/shared-locks.md. */

declare(strict_types=1);

function readPriceFiles(): void
{
	echo "reading\n";
}

function replacePriceFiles(): void
{
	echo "replacing\n";
}

function callGeocoder(): void
{
	echo "calling\n";
}

function billAccount(int $id, int $fence): void
{
	echo "billing\n";
}

function pricesAreOutdated(): bool
{
	return true;
}
