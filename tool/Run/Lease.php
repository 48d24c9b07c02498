<?php
declare(strict_types=1);

namespace RedisLock\Tool\Run;

use RedisLock\Client;
use RedisLock\Internal;
use RedisLock\Tool\Redis\Failure;
use RedisLock\Tool\Support\Stop;
use RedisLock\Tool\Support\Text;

/**
 * The lock that the `run` command holds. The extension's thread renews it.
 *
 * After Redis has lost the lock, this class looks for another holder. An older copy of our own lock, from a replica or
 * a snapshot, does not count as another holder. The job is terminated if there is another holder, and also in these two
 * cases, in which we cannot tell:
 * - Redis has no record of the lock, and has evicted keys since it started, or does not answer INFO.
 * - The job's fencing token is ahead of Redis's clock, as after raise-fence. Tokens follow that clock, so another
 *   holder would have left no trace.
 */
final class Lease
{
	private \RedisLock $lock;

	/** When we took the lock. */
	private float $taken = 0.0;

	/** The seconds between the first acquisition of the lock and the latest one. */
	private float $acquiredAgainAfter = 0.0;

	/** When the TTL ends. The lock object forgets that time after a loss, so it is kept here. */
	private float $endsAt = 0.0;

	/**
	 * Why a lost lock was not acquired again. release() prints it later, because writing to a full stderr would delay
	 * the signal to the job.
	 */
	private ?string $obstacle = null;

	/** @var array<int, string> the owner token of each of our acquisitions, by its fencing token */
	private array $acquisitions = [];

	private bool $isOverdue = false;
	private bool $wasEverOverdue = false;
	private bool $isBounded = false;

	/** @param \Closure(string, string): void $say prints a message, and receives the event's name and the text */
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
		$this->noteAcquisition();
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
		$this->noteEnd();
		$left = $this->lock->remaining();
		$wasOverdue = $this->isOverdue;
		// Count the renewal as overdue below 60% of the TTL, because the thread renews when two thirds are left.
		$this->isOverdue = $left > 0 && $left < 0.6 * $this->ttl;
		if ($this->isOverdue && !$wasOverdue && !$this->isBounded) {
			$this->wasEverOverdue = true;
			$this->explainDelay();
		}
		return match (true) {
			$this->lock->remaining() > $this->margin() => null,
			$this->lock->isHeld() => 'the lock was not renewed and is about to expire',
			$this->acquireAgain() => null,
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
			$answer = fgets($socket);
			if ($answer !== false && $this->lock->isHeld()) {
				$this->lock->detach();
			}
			if ($answer === "attached\n") {
				return false;
			}
			return !$this->lock->isHeld() && $this->acquireAgain() ? $this->handOver() : null;
		}
		$fence = null;
		try {
			$this->lock = $this->describe($this->taken + $this->maxTime - self::now());
			$fence = $this->lock->attach($token);
			$this->noteAcquisition();
			@fwrite($socket, $fence === null ? "lost\n" : "attached\n");
		} finally {
			if ($fence === null) {
				Watchdog::vanish();
			}
		}
		return true;
	}

	/** Releases the lock. Returns false if it had been lost, and could not be acquired again. */
	public function release(float $minHold = 0.0): bool
	{
		if ($this->wasEverOverdue && !$this->isBounded) {
			$this->explainLoss();
		}
		// If the release finds the lock lost, acquire it again. A job that ends before the next renewal notices the
		// loss then also keeps its exit status and its minimum hold time.
		$wasHeld = $this->releaseOnce($minHold) || ($this->acquireAgain() && $this->releaseOnce($minHold));
		if ($this->obstacle !== null) {
			($this->say)('not-acquired-again', "the lock was not acquired again: $this->obstacle");
		}
		return $wasHeld;
	}

	/** @phpstan-impure */
	private function releaseOnce(float $minHold): bool
	{
		$valid = $this->lock->isHeld();
		// Subtract the time between the first acquisition and the latest one. Our minimum hold time counts from the
		// first, but the extension counts from the latest.
		$minHold -= $this->acquiredAgainAfter;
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

	/**
	 * Acquires a lost lock again, unless somebody has taken or broken it. There is only one attempt for each loss,
	 * because the job keeps running meanwhile, and a rival may reach Redis while our calls fail.
	 *
	 * @phpstan-impure
	 */
	private function acquireAgain(): bool
	{
		if ($this->obstacle !== null || $this->isBounded || self::now() >= $this->endsAt - $this->margin()) {
			return false;
		}
		try {
			$this->obstacle = $this->attempt();
		} catch (\RedisLock\RedisLockException $problem) {
			$this->obstacle = Failure::message($problem);
		}
		if ($this->obstacle !== null) {
			return false;
		}
		$this->acquiredAgainAfter = self::now() - $this->taken;
		$this->noteAcquisition();
		($this->say)('acquired-again', 'Redis lost the lock and knows of no other holder, so it was acquired again');
		return true;
	}

	/** @return string|null why the lock was not acquired */
	private function attempt(): ?string
	{
		$tooLate = 'too little of its TTL was left to ask Redis';
		$rival = 'somebody else has taken or broken it';
		if (!$this->hasTimeForCall()) {
			return $tooLate;
		}
		// Look for a larger fencing token, which both a finished rival and an operator's forced release leave behind. A
		// token smaller than ours comes from an old snapshot or a lagging replica.
		$previous = (int) $this->fence();
		$state = $this->client->inspect($this->name);
		$restored = $this->ownToken($state['token'], $state['fence']);
		if (($state['held'] && $restored === null) || $state['fence'] > $previous) {
			return $rival;
		}
		$evictions = new Evictions($this->client, $this->name, $this->hasTimeForCall(...));
		$doubt = $evictions->whyRivalMayBeHidden($state, $previous);
		if ($doubt !== null) {
			return $doubt;
		}
		// Renew a restored lock first, because its TTL may be nearly over, and attach() does not extend it.
		if ($restored !== null && $this->hasTimeForCall()) {
			$restored = $this->client->renew($this->name, $restored, $this->ttl) ? $restored : null;
		}
		if (!$this->hasTimeForCall()) {
			return $tooLate;
		}
		Internal::limitRenewal($this->lock, $this->taken + $this->renewFor($this->maxTime) - self::now());
		// Attach to a restored lock instead of releasing and acquiring it, because a release would offer it to a
		// waiter.
		$fence = $restored === null ? $this->lock->acquire() : $this->lock->attach($restored);
		if ($fence === null) {
			return $rival;
		}
		// Give up if the token has only grown by one. A token that follows the server's clock jumps much further. If
		// our token is ahead of that clock, a rival's token may have been smaller than ours.
		if ($fence <= $previous + 1) {
			$this->lock->release(confirm: false);
			return "its fencing token is ahead of the server's clock, so a rival would have left no trace";
		}
		return null;
	}

	/**
	 * Returns the holder's owner token if a replica or a snapshot has brought back one of our own acquisitions. If the
	 * fencing token differs, somebody else has attached to that lock and may still be working, so this returns null.
	 */
	private function ownToken(#[\SensitiveParameter] ?string $token, ?int $fence): ?string
	{
		$ours = $fence === null ? $this->acquisitions : [$this->acquisitions[$fence] ?? null];
		return in_array($token, $ours, true) ? $token : null;
	}

	private function noteAcquisition(): void
	{
		$token = $this->lock->token();
		if ($token !== null) {
			$this->acquisitions[(int) $this->fence()] = $token;
		}
		$this->noteEnd();
	}

	private function noteEnd(): void
	{
		$now = self::now();
		$left = $this->lock->remaining();
		if ($left > 0) {
			$this->endsAt = $now + $left;
		}
	}

	/**
	 * Whether a call would end before the job must be signalled, even if Redis does not answer.
	 *
	 * @phpstan-impure
	 */
	private function hasTimeForCall(): bool
	{
		return $this->endsAt - self::now() - $this->callTime > $this->margin();
	}

	/** How many seconds before the end of the lease the job is signalled, so that it can stop in time. */
	private function margin(): float
	{
		return min(5.0, $this->ttl / 5);
	}

	private function describe(float $maxTime): \RedisLock
	{
		return $this->client->lock($this->name, $this->ttl, true, $this->renewFor($maxTime), $this->label);
	}

	private function renewFor(float $maxTime): float
	{
		// The lock lasts for one more TTL after --max-time. The margin is subtracted because the extension adds it.
		return min(\RedisLock::MAX_TTL, $this->ttl + max(0.0, $maxTime - $this->margin()));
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
			if ($this->hasTimeForCall()) {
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
