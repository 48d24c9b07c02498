<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Routing;

use Closure;
use RedisLock\Laravel\Locking\Busy;
use Throwable;

/**
 * Takes a route's locks without holding one while it waits long for another. Otherwise, a caller could keep a
 * stranger's lock busy by means of their own.
 *
 * @internal
 */
final class AllLocks
{
	/** Seconds that it waits for a further lock after two vain rounds, because busy locks may never be free at once. */
	private const PATIENCE = 0.25;

	/** The lock that it has asked for last, or null once it has all of them. */
	private ?string $asked = null;

	/**
	 * @param list<string> $names at least one
	 * @param Closure(string, float, Closure): mixed $lock waits for the lock with that name, and runs the closure
	 */
	public function __construct(private readonly array $names, private readonly Closure $lock)
	{
	}

	/**
	 * Waits for one lock, and only tries the others. If one of those is busy, it releases all and waits for that one.
	 *
	 * @param float $wait seconds for each lock
	 */
	public function run(float $wait, Closure $work): mixed
	{
		$end = hrtime(true) / 1e9 + $wait * count($this->names);
		for ($round = 1;; $round++) {
			$first = $this->asked ?? $this->names[0];
			$others = array_values(array_diff($this->names, [$first]));
			try {
				return $this->nest([$first, ...$others], $wait, $round < 3 ? 0.0 : min($wait, self::PATIENCE), $work);
			} catch (Throwable $problem) {
				$wait = min($wait, $end - hrtime(true) / 1e9);
				if (!Busy::is($problem) || !in_array($this->asked, $others, true) || $wait <= 0) {
					throw $problem;
				}
			}
		}
	}

	/** @param list<string> $names */
	private function nest(array $names, float $wait, float $laterWait, Closure $work): mixed
	{
		$this->asked = array_shift($names);
		if ($this->asked === null) {
			return $work();
		}
		return ($this->lock)($this->asked, $wait, fn (): mixed => $this->nest($names, $laterWait, $laterWait, $work));
	}
}
