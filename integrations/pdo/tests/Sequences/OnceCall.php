<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Tests\Sequences;

use RedisLock\Pdo\Table\IdRow;

/** What happened in one step "once". */
final class OnceCall
{
	/** @var array<int, string> the steps that its callback has run, by position */
	public array $steps = [];

	/** False if the callback has thrown, or has not run. */
	public bool $hasReturned = false;

	public bool $leftResultUnread = false;

	/** @param bool $isOutermost whether it began outside a transaction, and so has to commit */
	public function __construct(public readonly IdRow $id, public readonly bool $isOutermost)
	{
	}

	public function hasStep(string $pattern): bool
	{
		return preg_grep($pattern, $this->steps) !== [];
	}
}
