<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

class Job
{
	/** @param list<Step> $steps */
	public function __construct(public readonly array $steps)
	{
	}
}
