<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Bench;

use RedisLock\Symfony\Messenger\Locked;

#[Locked('counter:{id}')]
final class Count
{
	public function __construct(public readonly int $id, public readonly bool $usesOrm)
	{
	}
}
