<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Bench;

use RuntimeException;

/** Returns the instructions since the last call, which callgrind writes at each getppid(). */
function instructions(string $file): float
{
	// @phpstan-ignore function.resultUnused
	posix_getppid();
	$dumps = glob("$file.*") ?: [];
	natsort($dumps);
	if (preg_match('/^totals: (\d+)/m', (string) file_get_contents((string) end($dumps)), $match) !== 1) {
		throw new RuntimeException('Nothing was measured');
	}
	return (float) $match[1];
}
