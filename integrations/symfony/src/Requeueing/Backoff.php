<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use InvalidArgumentException;

/**
 * How long a message stays away when somebody else holds its lock: at random, because many of them come back, and more
 * each time, within bounds.
 *
 * @internal
 */
final class Backoff
{
	/**
	 * @param float $minDelay seconds
	 * @param float $maxDelay seconds
	 */
	public function __construct(private readonly float $minDelay = 1.0, private readonly float $maxDelay = 30.0)
	{
		if (!($minDelay >= 0.0 && $maxDelay >= $minDelay && $maxDelay <= 86400.0)) {
			throw new InvalidArgumentException(sprintf(
				'min_delay and max_delay must be between 0 and 86400 seconds, and min_delay must not exceed max_delay. '
					. 'Got %.14H and %.14H.',
				$minDelay,
				$maxDelay,
			));
		}
	}

	/**
	 * @param int $count how often it has been sent back before
	 * @return int milliseconds
	 */
	public function delay(int $count): int
	{
		$most = min($this->maxDelay, max($this->minDelay, 0.001) * 2 ** min($count + 1, 40));
		return random_int($this->shortestDelay(), (int) ceil(max($most, $this->minDelay) * 1000));
	}

	/** In milliseconds. */
	public function shortestDelay(): int
	{
		return (int) ceil($this->minDelay * 1000);
	}
}
