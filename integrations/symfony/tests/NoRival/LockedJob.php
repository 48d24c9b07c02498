<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival;

use RedisLock\Symfony\Messenger\Locked;

/** Without the bundle, nothing reads the attribute, and the handler acquires Symfony's own lock. */
#[Locked('{lock}')]
final class LockedJob extends Job
{
	/** @param list<Step> $steps */
	public function __construct(array $steps, public readonly string $lock)
	{
		parent::__construct($steps);
	}
}
