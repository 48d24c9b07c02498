<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

use RedisLock\Symfony\Messenger\Locked;

#[Locked('wallet:{wallet}')]
final class Withdraw
{
	public function __construct(public string $id, public int $wallet, public int $cents)
	{
	}
}
