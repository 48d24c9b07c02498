<?php

declare(strict_types=1);

namespace RedisLock\Common\Support;

use RedisLock\FailureException;
use RedisLock\LockProvider;
use Stringable;

/**
 * Who holds a lock, as its holder details say.
 *
 * @internal
 */
final class Holder implements Stringable
{
	/**
	 * @param bool $isFinished the holder's work is done, and only a minimum hold keeps the lock
	 * @param int $others how many other holders have a permit of the same lock
	 */
	private function __construct(
		public readonly string $label,
		private readonly int $pid,
		private readonly string $host,
		public readonly int $since,
		public readonly bool $isFinished,
		public readonly int $others,
	) {
	}

	/**
	 * Returns the lock's holder, or null if it is unknown. It also returns null if Redis fails, because this
	 * information is not worth failing a job for.
	 */
	public static function find(LockProvider $client, string $name): ?self
	{
		try {
			return self::of($client->inspect($name, details: true));
		} catch (FailureException) {
			return null;
		}
	}

	/**
	 * @param array<string, mixed> $lock from inspect(), with the details
	 * @return self|null null: the lock is free, or its holder has left no details
	 */
	public static function of(array $lock): ?self
	{
		$holders = $lock['holders'] ?? [$lock];
		$details = $holders[0]['details'] ?? null;
		return $details === null ? null : new self(
			(string) $details['label'],
			(int) $details['pid'],
			(string) $details['host'],
			(int) $details['since'],
			(bool) ($holders[0]['minHold'] ?? false),
			count($holders) - 1,
		);
	}

	/** Whether the same work holds both locks. The times may differ, because the work takes one lock after another. */
	public function isSameAs(?self $other): bool
	{
		return $this->label === $other?->label && $this->pid === $other->pid && $this->host === $other->host;
	}

	public function __toString(): string
	{
		return ltrim(sprintf(
			'%s (pid %d on %s, since %s%s)%s',
			$this->label,
			$this->pid,
			$this->host,
			gmdate('Y-m-d\TH:i:s\Z', $this->since),
			$this->isFinished ? ', finished: minimum hold' : '',
			$this->others > 0 ? " and $this->others more" : '',
		));
	}
}
