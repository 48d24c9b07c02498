<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

use RedisLock\Symfony\Messenger\Locked;

#[Locked(['wallet:{from}', 'wallet:{to}'])]
final class Transfer
{
	public function __construct(public string $id, public int $from, public int $to, public int $cents)
	{
	}
}
