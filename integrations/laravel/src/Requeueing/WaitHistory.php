<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Requeueing;

use Illuminate\Support\Carbon;
use RedisLock\Mutex;

/**
 * What a worker remembers about its recent waits for locks, so that it does not repeat those that are likely to fail.
 *
 * @internal
 */
final class WaitHistory
{
	/** How long a full wait that timed out discourages further waits, in seconds from its start. */
	public const PAUSE = 10.0;

	/** The tag of the lock that the last job did not get. A burst of jobs for that lock need not wait one by one. */
	public ?string $lastRefused = null;

	/** @var array<string, Mutex> by name: the waiter locks that this worker has kept so that other workers pause too */
	private array $pauses = [];

	/** When the last full wait that timed out began, for any lock. */
	private float $timedOutWaitStart = -INF;

	/** How many seconds the clock of Redis was ahead of this worker's at that time. */
	private float $clockOffset = 0.0;

	public static function ofWorker(): self
	{
		app()->singletonIf(self::class);
		return app(self::class);
	}

	public static function now(): float
	{
		return (float) Carbon::now()->format('U.u');
	}

	/** @param int $fence a fencing token that Redis issued at $start */
	public function recordTimeout(float $start, int $fence): void
	{
		$this->timedOutWaitStart = $start;
		$this->clockOffset = $fence / 1e6 - $start;
	}

	public function hasRecentTimeout(): bool
	{
		// The clock may have been set back.
		return abs(self::now() - $this->timedOutWaitStart) < self::PAUSE;
	}

	/** The age of a fencing token in seconds. A token is roughly the server's time in microseconds. */
	public function ageOf(int $fence): float
	{
		return self::now() + $this->clockOffset - $fence / 1e6;
	}

	public function beginPause(string $name, Mutex $waiter): void
	{
		$this->pauses = array_filter($this->pauses, static fn (Mutex $pause): bool => $pause->isHeld());
		$this->pauses[$name] = $waiter;
	}

	public function endPause(string $name): void
	{
		if (isset($this->pauses[$name])) {
			rescue(fn (): bool => $this->pauses[$name]->release());
			unset($this->pauses[$name]);
		}
	}
}
