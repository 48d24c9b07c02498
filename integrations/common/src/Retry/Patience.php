<?php

declare(strict_types=1);

namespace RedisLock\Common\Retry;

/**
 * For how many seconds a call is repeated, counted from its first failure. Each framework computes its own, from the
 * time for which its own Redis connection would wait.
 *
 * @internal
 */
final class Patience
{
	/** A release after finished work is retried this long in any outage. That covers a quick restart. */
	private const RELEASE_MIN = 3.0;

	/** The longest time for which such a release is retried, even if the framework's connection has no timeout. */
	private const RELEASE_MAX = 300.0;

	/**
	 * @param float $stall while Redis is silent
	 * @param float $connect the same, while no try has got a connection
	 * @param float $outage while Redis refuses connections, loads its data, changes its role or lacks replicas
	 */
	public function __construct(
		public readonly float $stall,
		public readonly float $connect,
		public readonly float $outage = 0.0,
	) {
	}

	/**
	 * Returns the patience for a release after finished work. It has a minimum, because a failed release keeps others
	 * out until the lease ends.
	 */
	public function afterWork(float $leastInStall = self::RELEASE_MIN): self
	{
		return new self(
			min(max($this->stall, $leastInStall), self::RELEASE_MAX),
			min(max($this->connect, $leastInStall), self::RELEASE_MAX),
			self::RELEASE_MIN,
		);
	}

	public function atMost(float $inStall, float $inOutage): self
	{
		return new self(min($this->stall, $inStall), min($this->connect, $inStall), min($this->outage, $inOutage));
	}
}
