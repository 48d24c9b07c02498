<?php
declare(strict_types=1);

namespace RedisLock\Laravel\Locking;

use LogicException;
use RedisLock\Laravel\Config\Settings;
use RedisLock\Laravel\Writes\Databases;

/**
 * The options that the application has set on Fenced. Null stands for the default. Unlike the fields of Fenced, these
 * fields are never serialized, so any release may change them.
 *
 * @internal
 */
final class Terms
{
	/**
	 * @param non-empty-list<string> $names in the order of AllLocks::sorted()
	 * @param array{int, int}|null $delays the first and the longest delay of a requeue, in seconds
	 * @param list<string>|false|null $fenceWrites the connections to fence. An empty list means the configured
	 *        connections, and false means none
	 */
	public function __construct(
		public readonly array $names,
		public readonly ?string $store,
		public readonly ?int $limit,
		public readonly ?float $lease,
		public readonly ?float $wait,
		public readonly ?float $grace,
		public readonly ?int $requeueFor,
		public readonly bool $prefersSnoozing,
		public readonly bool $dropsIfHeld,
		public readonly bool $hasMinHold,
		private readonly ?array $delays,
		private readonly array|false|null $fenceWrites,
	) {
	}

	/**
	 * Whether the job waits in its queue to be woken. A job with a minimum hold time cannot be snoozed, because nothing
	 * wakes a snoozed job when the hold ends.
	 */
	public function snoozes(): bool
	{
		return $this->prefersSnoozing && !$this->dropsIfHeld && $this->limit === null && !$this->hasMinHold;
	}

	/** Whether the application has left fenced writes to the default, and so may never have created the table. */
	public function fencesByDefault(): bool
	{
		return $this->fenceWrites === null;
	}

	/** @return array{int, int} */
	public function delays(): array
	{
		return $this->delays ?? Settings::releaseAfter();
	}

	/** @return list<string> */
	public function fencedConnections(): array
	{
		if ($this->limit !== null && is_array($this->fenceWrites)) {
			throw new LogicException(
				'atMost() cannot be combined with fenceWrites() or Fenced::writes(), because fenced writes require an '
					. 'exclusive lock. Remove atMost(), or call fenceWrites(false).',
			);
		}
		$names = $this->fenceWrites ?? ($this->limit === null ? [] : false);
		return $names === false ? [] : Databases::names($names);
	}
}
