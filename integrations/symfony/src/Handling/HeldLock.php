<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\Common\Retry\Release;
use RedisLock\GuardedMutex;
use RedisLock\LockProvider;
use RedisLock\Symfony\Config\Timeouts;
use RedisLock\Symfony\Messenger\MessageLock;

/**
 * A lock while its work runs, and until that work is committed.
 *
 * @internal
 */
final class HeldLock
{
	/** Applies to the release. It is set once the handler has succeeded. */
	public float $minHold = 0.0;

	/** Of messages that have borrowed the lock and succeeded. */
	public float $minHoldOfBorrowers = 0.0;

	/** The message whose retry gets the lock if the handler fails. */
	public ?object $keepFor = null;

	/** @var array<string, mixed> */
	public array $logContext = [];

	/** Null until finish(). */
	public ?bool $hasFailed = null;

	/** Locker has released it, or kept it for the retry. */
	public bool $isEnded = false;

	/** The first fencing token. A mutex that was acquired again after a loss has a later one. */
	public readonly int $fence;

	private readonly int $since;

	/** @param Closure(self): void $onEnd */
	public function __construct(
		public readonly MessageLock $lock,
		public readonly GuardedMutex $mutex,
		public readonly float $ttl,
		public readonly Reacquisition $reacquisition,
		public readonly LockProvider $client,
		private readonly float $minHoldAfterSuccess,
		private readonly Closure $onEnd,
	) {
		$this->fence = (int) $mutex->fence();
		$this->since = hrtime(true);
	}

	/** Records the handler's outcome. True the first time: a batch handler can acknowledge a message and throw too. */
	public function finish(bool $hasFailed): bool
	{
		if ($this->hasFailed !== null) {
			return false;
		}
		$this->hasFailed = $hasFailed;
		$this->minHold = $hasFailed ? 0.0 : max($this->minHoldAfterSuccess, $this->minHoldOfBorrowers);
		return true;
	}

	/** Hands the lock back to Locker. Call it when the work is committed or rolled back. */
	public function end(): void
	{
		($this->onEnd)($this);
	}

	/**
	 * @param bool $isRepeat true if an earlier release of this lock has failed, and new work needs the lock. The call
	 *        then waits for Redis, even if the release of another lock has just failed
	 * @throws \RedisLock\FailureException if Redis keeps failing
	 */
	public function release(bool $confirm = true, bool $isRepeat = false): bool
	{
		$minHold = $this->minHold > 0.0 ? $this->reacquisition->minHold($this->minHold) : 0.0;
		$heldFor = $isRepeat ? 0.0 : $this->age() / 1e9;
		return Release::run($this->mutex, Timeouts::retryAfterWork($this->client), $heldFor, $minHold, $confirm);
	}

	/** @throws \RedisLock\FailureException if Redis keeps failing */
	public function renew(float $ttl): bool
	{
		return Timeouts::retry($this->client)->call(fn (): bool => $this->mutex->renew($ttl));
	}

	/**
	 * Adapts a text about a message and its handler if the holder is a callback of Fenced::run(). The callers keep
	 * their texts whole, so that a search for a log line finds its source.
	 */
	public function reword(string $text): string
	{
		return isset($this->logContext['callback'])
			? strtr($text, ['Message {class}' => 'Callback {callback}', 'the handler' => 'the callback'])
			: $text;
	}

	/** Nanoseconds. */
	public function age(): int
	{
		return hrtime(true) - $this->since;
	}
}
