<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Fence\App;

use RedisLock\Symfony\Messenger\Locked;

#[Locked(['{names}'], ttl: 3600.0, fenceWrites: true)]
final class ListWork extends Work
{
	/** @var list<string> */
	public array $names = ['b', 'a'];
}
