<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

class BatchWork
{
	public function __construct(public readonly Work $work)
	{
	}
}
