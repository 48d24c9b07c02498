<?php

declare(strict_types=1);

namespace RedisLock\Pdo\Dialect;

/**
 * The statements that begin and end one transaction of ours.
 *
 * @internal
 */
final class Boundaries
{
	/**
	 * @param list<string> $begin
	 * @param list<string> $commit
	 * @param list<string> $rollback each is sent even if the one before it has failed
	 */
	public function __construct(
		public readonly array $begin,
		public readonly array $commit,
		public readonly array $rollback,
	) {
	}

	/**
	 * @param list<string> $first statements that follow the beginning
	 * @param list<string> $last statements that precede the commit
	 */
	public function with(array $first, array $last): self
	{
		return new self([...$this->begin, ...$first], [...$last, ...$this->commit], $this->rollback);
	}
}
