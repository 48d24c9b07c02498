<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Tests\NoRival\NoLock;

use RedisLock\Symfony\Tests\NoRival\Step;

/** A message for BatchHandler. */
final class Item
{
	/**
	 * @param list<Step> $steps
	 * @param bool $failsBatch whether the handler throws its failure, instead of rejecting this message alone
	 */
	public function __construct(public readonly array $steps, public readonly bool $failsBatch = false)
	{
	}
}
