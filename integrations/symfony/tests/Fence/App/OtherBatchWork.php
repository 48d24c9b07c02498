<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

final class OtherBatchWork
{
	public function __construct(public readonly Work $work)
	{
	}
}
