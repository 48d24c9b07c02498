<?php

/* What a reader of docs/recipes/caching.md has: examples/cache.php, and something expensive. */

declare(strict_types=1);

ob_start();
require __DIR__ . '/../../../../examples/cache.php';
ob_end_clean();

function findBestSellers(): array
{
	static $calls = 0;
	return ['call' => ++$calls];
}
