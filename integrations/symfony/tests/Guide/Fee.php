<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

final class Fee
{
	public function __construct(public string $id, public int $wallet, public int $cents)
	{
	}
}
