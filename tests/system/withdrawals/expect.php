<?php
declare(strict_types=1);

namespace RedisLock\Tests\Withdrawals;

use RuntimeException;

function expect(bool $holds, string $what): void
{
	if (!$holds) {
		throw new RuntimeException("not true: $what");
	}
}
