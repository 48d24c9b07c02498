<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use RedisLock\Symfony\Messenger\Locked;

#[Locked(['{names}'], ttl: 3600.0, fenceWrites: true)]
final class BatchedList extends BatchWork
{
	/** @param list<string> $names */
	public function __construct(Work $work, public readonly array $names)
	{
		parent::__construct($work);
	}
}
