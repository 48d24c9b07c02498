<?php

declare(strict_types=1);

namespace App;

use RedisLock\Symfony\Messenger\Locked;

#[Locked('account', fenceWrites: true)]
final class Work
{
	public function __construct(public int $id)
	{
	}
}
