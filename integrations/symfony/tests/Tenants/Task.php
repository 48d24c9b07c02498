<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Tenants;

final class Task
{
	public function __construct(public string $tenant)
	{
	}
}
