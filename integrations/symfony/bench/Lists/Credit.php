<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Bench\Lists;

use RedisLock\Symfony\Messenger\Locked;

#[Locked(['wallet:{ids}'])]
final class Credit
{
	/**
	 * @param string $column "ours", "nested" for Symfony's own locks, or "rows" for row locks
	 * @param array<int> $ids
	 */
	public function __construct(public string $column, public array $ids)
	{
	}
}
