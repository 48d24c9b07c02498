<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

/**
 * How a loaded collection differs from its rows, before Doctrine's query has confirmed that. Each array has the keys of
 * the members' IDs.
 *
 * @internal
 */
final class Mismatch
{
	/**
	 * @param array<string, object> $known the members that Doctrine has last read or written
	 * @param array<string, object> $suspects those of them that may have left
	 * @param array<string, mixed> $excluded the stored members that the collection's query does not select
	 * @param bool $mayGain false if we cannot tell which of the stored members belong to the collection
	 */
	public function __construct(
		public readonly array $known,
		public readonly array $suspects,
		public readonly array $excluded,
		public readonly bool $mayGain,
	) {
	}
}
