<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

final class Transfer
{
	public function __construct(public string $id, public int $from, public int $to, public int $cents)
	{
	}
}
