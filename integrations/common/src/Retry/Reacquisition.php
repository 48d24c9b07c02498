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
 * Decides whether work may continue after the loss of its lock, and acquires the lock again. The work stops for a
 * rival, which is somebody who has held the lock since the loss, or has released it by force. It also stops if Redis
 * fails and no fence protects its writes, or if it needs the lock and cannot get it back. Redis knows of both kinds of
 * rival, because it keeps the last fencing token. While Redis cannot tell, this class asks the fence table instead.
 *
 * The work must keep its first fencing token. With the new one, it could overwrite a holder that Redis has forgotten.
 *
 * @internal
 */
final class Reacquisition
{
	private readonly int $process;

	/** This time and the next one are in seconds of the monotonic clock. */
	private readonly float $firstAcquiredAt;

	private float $lastAcquiredAt;

	/** Null until the lock is lost, and after end(). */
	private ?Pause $pause = null;

	/**
	 * The owner token of the last acquisition. We keep a copy, because the lock object hides the token once its TTL has
	 * ended.
	 */
	private SensitiveParameterValue $token;

	/** The last fencing token that one of our own acquire() calls has used. */
	private int $fence;

	private ?SuccessorCheck $table = null;

	/** @var (Closure(): bool)|null */
	private ?Closure $isFencedElsewhere = null;

	private bool $isEnded = false;

	private bool $isAsking = false;

	/**
	 * Whether an acquire() got no reply. The last fencing token in Redis may then be our own, so only the fence table
	 * can show a rival.
	 */
	private bool $isUnanswered = false;

	/**
	 * Create this object just after the lock was acquired.
	 *
	 * @param string $name the lock's name, as $client knows it
	 * @param float $renewFor seconds after which the work is assumed to hang, and no longer gets the lock back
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

	/**
	 * Lets the fence table decide while Redis cannot be asked. Call it for work whose writes are fenced. Work without
	 * fenced writes stops if Redis cannot be asked.
	 */
	public function relyOn(SuccessorCheck $table): void
	{
		$this->table = $table;
	}

	/**
	 * Lets the work of a semaphore continue in an outage if another lock fences that work. A semaphore has no fence
	 * table of its own.
	 *
	 * @param Closure(): bool $isFenced whether another lock fences the work now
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
	 * Returns whether the work may continue. Call it at a checkpoint that finds the lock lost.
	 *
	 * @param bool $needsLock true if the work will be interrupted unless it holds the lock. Stopping at this checkpoint
	 *        is then cleaner than the interruption
	 */
	public function mayGoOn(bool $needsLock = false): bool
	{
		// Avoid a recursion: a login callback, a listener or a log handler can reach a checkpoint while we ask Redis.
		if ($this->isAsking) {
			return true;
		}
		// Check the process too: a forked child inherits the checkpoints, but the lock still belongs to its parent.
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
		// Try a renewal first, because the lock may only be close to its expiry, and not lost yet.
		if (!$isOverdue && $this->lock->isHeld() && $this->lock->renew()) {
			return true;
		}
		$state = $this->client->inspect($this->name, details: true);
		// Ask the fence table too, because it also knows a later holder that Redis has forgotten.
		if ($this->showsRival($state) || $this->table?->findsSuccessor(mayConnect: false)) {
			$this->end();
			return false;
		}
		if ($isOverdue) {
			return true;
		}
		// Release an outdated holder's key only if it has holder details. A key without details may belong to another
		// library's holder, which may still be working.
		if ($this->isOutdated($state) && isset($state['details'])) {
			$this->client->release($this->name, (string) $state['token']);
		}
		// Continue without the lock if an outdated holder's key blocks us, because that key also keeps rivals out until
		// it expires.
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
			// Do not count the other holders of a semaphore as rivals. They are harmless while a slot is free, and only
			// acquire() can tell whether one is.
			return ($state['broken'] ?? 0) > $fence || ($this->isOverdue() && $state['fence'] > $fence);
		}
		if ($this->isUnanswered && !$this->isOverdue()) {
			return false;
		}
		// Compare the owner tokens too, because another library's lock has no fencing token.
		$isOtherHolder = $state['held'] && $state['token'] !== $this->token->getValue() && !$this->isOutdated($state);
		return $isOtherHolder || ($state['fence'] > $fence && !$this->isUnanswered);
	}

	/**
	 * Whether a lagging replica or an old snapshot has brought back a holder from before ours. A holder from after ours
	 * would have a larger fencing token.
	 *
	 * @param array<string, mixed> $state the result of inspect()
	 */
	private function isOutdated(array $state): bool
	{
		return $state['held'] && $state['fence'] !== null && $state['fence'] < $this->fence;
	}

	private function acquire(): bool
	{
		// Limit the renewal to the time that is left, so that work that hangs keeps its lock no longer than it would
		// have without the loss.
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

	/**
	 * Accounts for a fencing token that the failed attempt may have used, so that we do not mistake that token for a
	 * rival's.
	 */
	private function afterFailedAcquire(FailureException|LostException $failure): void
	{
		// Return if the command was never sent, or if there is no fence table. Without a table, the work stops after
		// this failure anyway, unless another lock fences it.
		if ($this->table === null || $failure instanceof ConnectionException) {
			return;
		}
		$this->isUnanswered = true;
		if ($failure instanceof LostException || !Cause::mayHaveRun($failure)) {
			// Count the current fencing token as ours. None of our commands is still in flight, so any later token is a
			// rival's.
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
