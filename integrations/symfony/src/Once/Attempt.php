<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Closure;
use Throwable;

/** @internal What the calls of once() have left for the end of one message. */
final class Attempt
{
	/**
	 * Set if the last call has skipped a flagged ID. Earlier calls do not count, because a handler that works in pages
	 * skips such IDs on its way. With `strict`, every call counts.
	 */
	public ?Throwable $unfinished = null;

	/** @var list<Closure(): void> each marks an id, unless the deferred messages of its callback have gone out */
	public array $marks = [];

	public function __construct(public readonly ?self $parent)
	{
	}

	/** Returns the outermost attempt, whose end the deferred messages wait for. */
	public function root(): self
	{
		return $this->parent?->root() ?? $this;
	}
}
