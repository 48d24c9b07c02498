<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use Closure;
use Throwable;

/** @internal What the calls of once() have left for the end of one message. */
final class Attempt
{
	/** Set if the last call has skipped a marked id. A handler that works in pages skips such ids on its way. */
	public ?Throwable $unfinished = null;

	/** @var list<Closure(): void> each marks an id, unless the deferred messages of its callback have gone out */
	public array $marks = [];

	public function __construct(public readonly ?self $parent)
	{
	}

	/** Deferred messages wait for the end of this one. */
	public function root(): self
	{
		return $this->parent?->root() ?? $this;
	}
}
