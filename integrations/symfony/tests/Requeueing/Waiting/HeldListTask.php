<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\Requeueing\Waiting;

use Closure;
use RedisLock\Symfony\Messenger\Locked;
use RedisLock\Symfony\Tests\Stop\Task;

#[Locked(['{names}'], minHold: 60.0)]
final class HeldListTask extends Task
{
	/** @param list<string> $names */
	public function __construct(Closure $work, public readonly array $names)
	{
		parent::__construct($work);
	}
}
