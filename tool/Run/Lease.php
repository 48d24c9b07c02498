<?php
declare(strict_types=1);

namespace RedisLock\Tool\Run;

use RedisLock\Client;
use RedisLock\Tool\Redis\Failure;
use RedisLock\Tool\Support\Stop;
use RedisLock\Tool\Support\Text;

/** The lock of `run`. The extension's thread renews it. */
final class Lease
{
	private \RedisLock $lock;

	/** When we took the lock. */
	private float $taken = 0.0;

	private bool $isOverdue = false;
	private bool $wasEverOverdue = false;
	private bool $isBounded = false;

	/** @param \Closure(string, string): void $say event, text */
	public function __construct(
		private readonly Client $client,
		private readonly string $name,
		private readonly float $ttl,
		private readonly string $label,
		/** The longest time that a call takes, in seconds. */
		private readonly float $callTime,
		private readonly float $maxTime,
		private readonly \Closure $say,
	) {
		$this->lock = $this->describe($maxTime);
	}

	public static function now(): float
	{
		return hrtime(true) / 1e9;
	}

	public function acquire(float $wait): ?int
	{
		$fence = $this->lock->acquire($wait);
		$this->taken = self::now();
		return $fence;
	}

	public function fence(): ?int
	{
		return $this->lock->fence();
	}

	/** Returns how many seconds may pass before the next call of check(). */
	public function pause(): float
	{
		return max(0.0, min(0.25, $this->ttl / 25, $this->lock->remaining() - $this->margin()));
	}

	/** @return string|null why the job must stop; null: it may go on */
	public function check(): ?string
	{
		if (!$this->isBounded && self::now() - $this->taken >= $this->maxTime) {
			$this->isBounded = true;
			($this->say)(
				'max-time',
				"reached --max-time ($this->maxTime s). The lock will expire in about $this->ttl s, and the command "
					. "will be signalled shortly before that",
			);
		}
		$left = $this->lock->remaining();
		$wasOverdue = $this->isOverdue;
		// The thread renews when two thirds are left.
		$this->isOverdue = $left > 0 && $left < 0.6 * $this->ttl;
		if ($this->isOverdue && !$wasOverdue && !$this->isBounded) {
			$this->wasEverOverdue = true;
			$this->explainDelay();
		}
		return match (true) {
			$this->lock->remaining() > $this->margin() => null,
			$this->lock->isHeld() => 'the lock was not renewed and is about to expire',
			default => 'the lock was lost',
		};
	}

	/**
	 * Forks a process that holds the lock from now on.
	 *
	 * @return bool|null true: this is that process; false: this is its parent; null: it failed, and we keep the lock
	 */
	public function handOver(): ?bool
	{
		$token = (string) $this->lock->token();
		try {
			[$pid, $socket] = Watchdog::fork();
		} catch (Stop) {
			return null;
		}
		if ($pid > 0) {
			if (fgets($socket) !== "attached\n") {
				return null;
			}
			if ($this->lock->isHeld()) {
				$this->lock->detach();
			}
			return false;
		}
		$fence = null;
		try {
			$this->lock = $this->describe($this->taken + $this->maxTime - self::now());
			$fence = $this->lock->attach($token);
		} finally {
			if ($fence === null) {
				Watchdog::vanish();
			}
		}
		@fwrite($socket, "attached\n");
		return true;
	}

	/** Releases the lock. Returns false if it had been lost. */
	public function release(float $minHold = 0.0): bool
	{
		$valid = $this->lock->isHeld();
		if ($this->wasEverOverdue && !$this->isBounded) {
			$this->explainLoss();
		}
		try {
			return $minHold > 0 ? $this->lock->release(minHold: $minHold) : $this->lock->release();
		} catch (\RedisLock\RedisLockException $problem) {
			$cause = Failure::message($problem);
			($this->say)(
				'not-released',
				"the lock could not be released, so it may stay held until its TTL expires: $cause",
			);
			return $valid;
		}
	}

	/** How many seconds before the end of the lease the job is signalled, so that it can stop in time. */
	private function margin(): float
	{
		return min(5.0, $this->ttl / 5);
	}

	private function describe(float $maxTime): \RedisLock
	{
		// The lock lasts for one more TTL after --max-time. The margin is subtracted because the extension adds it.
		$renewFor = min(\RedisLock::MAX_TTL, $this->ttl + max(0.0, $maxTime - $this->margin()));
		return $this->client->lock($this->name, $this->ttl, true, $renewFor, $this->label);
	}

	/** Reports a loss with the extension's message, which includes the error of the last renewal. */
	private function explainLoss(): void
	{
		try {
			$this->lock->assertHeld();
		} catch (\RedisLock\LostException $loss) {
			($this->say)('not-renewed', $loss->getMessage());
		}
	}

	/**
	 * Reports why a renewal is overdue. The renewal thread only reveals its error once the lock is lost, so this tries
	 * a renewal itself, unless that could delay the signal to the job.
	 */
	private function explainDelay(): void
	{
		$cause = 'the renewal is overdue';
		try {
			if ($this->lock->remaining() - $this->callTime > $this->margin()) {
				$this->lock->renew();
				return;
			}
		} catch (\RedisLock\FailureException $problem) {
			$cause = $problem->getMessage();
		}
		$left = Text::duration($this->lock->remaining());
		($this->say)('not-renewed', "the lock could not be renewed and expires in $left: $cause");
	}
}
