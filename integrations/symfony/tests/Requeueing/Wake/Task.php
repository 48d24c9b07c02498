<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Wake;

class Task
{
	public function __construct(public string $label)
	{
	}
}
