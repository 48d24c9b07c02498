<?php

declare(strict_types=1);

namespace RedisLock\Common\Retry;

use Closure;
use RedisLock\Common\Support\Host;
use RedisLock\ConnectionException;
use RedisLock\FailureException;
use RedisLock\GuardedMutex;
use RedisLock\Internal;
use RedisLock\LockProvider;
use RedisLock\LostException;
use RedisLock\Pdo\Writes\SuccessorCheck;
use RedisLock\RedisLockError;
use SensitiveParameterValue;

/**
 * Decides whether work goes on after the loss of its lock, and acquires that lock again. Only a rival stops the work:
 * somebody who has had the lock since, or has broken it. Redis knows of both, because it keeps the last fencing token.
 * While Redis cannot tell, the fence table stands in for it.
 *
 * The work must keep its first fencing token. With the new one, it could overwrite a holder that Redis has forgotten.
 *
 * @internal
 */
final class Reacquisition
{
	private readonly int $process;

	/** In seconds of the monotonic clock, as the next. */
	private readonly float $firstAcquiredAt;

	private float $lastAcquiredAt;

	/** Null until the lock is lost, and after end(). */
	private ?Pause $pause = null;

	/** The owner token of the last acquisition, which the lock object hides once its lease has ended. */
	private SensitiveParameterValue $token;

	/** The last fencing token that we have used up. */
	private int $fence;

	private ?SuccessorCheck $table = null;

	/** @var (Closure(): bool)|null */
	private ?Closure $isFencedElsewhere = null;

	private bool $isEnded = false;

	private bool $isAsking = false;

	/** An acquire() got no reply, so the last fencing token in Redis may be our own, and the table has to decide. */
	private bool $isUnanswered = false;

	/**
	 * Create it just after the lock was acquired.
	 *
	 * @param string $name that of the lock, for $client
	 * @param float $renewFor after so many seconds the work may hang, so it does not get the lock again
	 * @param Closure(): mixed $report called whenever the lock has been acquired again
	 */
	public function __construct(
		private readonly GuardedMutex $lock,
		private readonly LockProvider $client,
		private readonly string $name,
		private readonly float $renewFor,
		private readonly Closure $report,
		private readonly bool $isSemaphore = false,
	) {
		$this->process = Host::processId();
		$this->firstAcquiredAt = $this->lastAcquiredAt = self::now();
		$this->token = new SensitiveParameterValue($lock->token());
		$this->fence = (int) $lock->fence();
	}

	/** Call it for work whose writes are fenced. Other work stops if Redis cannot be asked. */
	public function relyOn(SuccessorCheck $table): void
	{
		$this->table = $table;
	}

	/**
	 * Call it for a semaphore, which has no fence table of its own.
	 *
	 * @param Closure(): bool $isFenced whether another lock fences the work now, so that it may go on in an outage
	 */
	public function relyOnOtherLock(Closure $isFenced): void
	{
		$this->isFencedElsewhere = $isFenced;
	}

	/** Call it when the work has been stopped, and before its lock is released or handed on. */
	public function end(): void
	{
		$this->isEnded = true;
		$this->table = null;
		$this->pause = null;
	}

	/** Returns the argument for release() with which a minimum hold time still counts from the first acquisition. */
	public function minHold(float $seconds): float
	{
		return max(0.0, $seconds - ($this->lastAcquiredAt - $this->firstAcquiredAt));
	}

	/**
	 * Call it at a checkpoint that finds the lock lost.
	 *
	 * @param bool $needsLock the work will be interrupted unless it holds the lock, and a checkpoint is the cleaner end
	 */
	public function mayGoOn(bool $needsLock = false): bool
	{
		// A login callback, a listener or a log handler can reach a checkpoint while we ask.
		if ($this->isAsking) {
			return true;
		}
		// A forked child inherits the checkpoints, but the lock remains its parent's.
		if ($this->isEnded || $this->lock->wasInterrupted() || $this->process !== Host::processId()) {
			return false;
		}
		$pause = $this->pause ??= Pause::of($this->client);
		try {
			$this->isAsking = true;
			return $this->decide($needsLock, $pause);
		} finally {
			$this->isAsking = false;
			$pause->lastCheckpointAt = self::now();
		}
	}

	/** Whether the work has had a rival, even if it has noticed no loss. It does not acquire the lock. */
	public function findsRival(): bool
	{
		$pause = $this->pause ??= Pause::of($this->client);
		$start = self::now();
		$isHeld = false;
		try {
			if (!$pause->isOn($start)) {
				$state = $this->client->inspect($this->name, details: true);
				if ($this->showsRival($state)) {
					return true;
				}
				$isHeld = $state['token'] === $this->token->getValue();
			}
		} catch (FailureException) {
			$pause->afterFailure($start, self::now());
		}
		return !$isHeld && ($this->isEnded || $this->table?->findsSuccessor(mayConnect: true));
	}

	private function decide(bool $needsLock, Pause $pause): bool
	{
		$start = self::now();
		if (!$pause->isOn($start)) {
			try {
				$mayGoOn = $this->askRedis();
				$pause->afterReply();
				return $mayGoOn && (!$needsLock || (!$this->isOverdue() && $this->lock->isHeld()));
			} catch (FailureException | LostException) {
				$pause->afterFailure($start, self::now());
			} catch (RedisLockError) {
				// A signal handler has reached this checkpoint during another call of the lock object.
			}
		}
		if ($this->table?->findsSuccessor(mayConnect: true)) {
			$this->end();
		}
		return !$needsLock && ($this->table !== null || $this->isFencedElsewhere?->__invoke());
	}

	/** @return bool false: there is a rival */
	private function askRedis(): bool
	{
		$isOverdue = $this->isOverdue();
		// The lease may only be at risk.
		if (!$isOverdue && $this->lock->isHeld() && $this->lock->renew()) {
			return true;
		}
		$state = $this->client->inspect($this->name, details: true);
		// The table also knows a successor that Redis has forgotten.
		if ($this->showsRival($state) || $this->table?->findsSuccessor(mayConnect: false)) {
			$this->end();
			return false;
		}
		if ($isOverdue) {
			return true;
		}
		// Only its details prove that the holder is not another library, which would still be working.
		if ($this->isOutdated($state) && isset($state['details'])) {
			$this->client->release($this->name, (string) $state['token']);
		}
		// Until an outdated lock expires, it keeps rivals out in our place.
		if (!$this->acquire() && !$this->isOutdated($state)) {
			$this->end();
		}
		return !$this->isEnded;
	}

	/** @param array<string, mixed> $state the result of inspect() */
	private function showsRival(array $state): bool
	{
		$fence = $this->fence;
		if ($this->isSemaphore) {
			// Other holders are no rivals while there is room, which only acquire() can tell.
			return ($state['broken'] ?? 0) > $fence || ($this->isOverdue() && $state['fence'] > $fence);
		}
		if ($this->isUnanswered && !$this->isOverdue()) {
			return false;
		}
		// Another library's lock has no fencing token.
		$isOtherHolder = $state['held'] && $state['token'] !== $this->token->getValue() && !$this->isOutdated($state);
		return $isOtherHolder || ($state['fence'] > $fence && !$this->isUnanswered);
	}

	/**
	 * Whether a lagging replica or an old snapshot has brought back a holder from before ours. A later one would have
	 * used up a larger fencing token.
	 *
	 * @param array<string, mixed> $state the result of inspect()
	 */
	private function isOutdated(array $state): bool
	{
		return $state['held'] && $state['fence'] !== null && $state['fence'] < $this->fence;
	}

	private function acquire(): bool
	{
		// Work that hangs must not keep its lock for longer than without the loss.
		// @phpstan-ignore function.alreadyNarrowedType (the polyfill, which renews nothing, lacks the method)
		if (method_exists(Internal::class, 'limitRenewal')) {
			Internal::limitRenewal($this->lock, $this->firstAcquiredAt + $this->renewFor - self::now());
		}
		try {
			$fence = $this->lock->acquire();
		} catch (FailureException | LostException $failure) {
			$this->afterFailedAcquire($failure);
			throw $failure;
		}
		if ($fence === null) {
			return false;
		}
		$this->isUnanswered = false;
		$this->fence = $fence;
		$this->lastAcquiredAt = self::now();
		$this->token = new SensitiveParameterValue($this->lock->token());
		($this->report)();
		return true;
	}

	/** The attempt may have used up a fencing token, which must not pass for that of a rival. */
	private function afterFailedAcquire(FailureException|LostException $failure): void
	{
		// Work without fenced writes stops anyway.
		if ($this->table === null || $failure instanceof ConnectionException) {
			return;
		}
		$this->isUnanswered = true;
		if ($failure instanceof LostException || !Cause::mayHaveRun($failure)) {
			// Nothing of ours is still on its way, so any token after this one is a rival's.
			$this->fence = max($this->fence, (int) $this->client->inspect($this->name)['fence']);
			$this->isUnanswered = false;
		}
	}

	/** Whether the work has outlasted renewFor. */
	public function isOverdue(): bool
	{
		return self::now() >= $this->firstAcquiredAt + $this->renewFor;
	}

	private static function now(): float
	{
		return hrtime(true) / 1e9;
	}
}
