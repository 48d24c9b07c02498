<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Guide;

final class ChargeInterest
{
	public function __construct(public string $day)
	{
	}
}
