<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use Fiber;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Uninterrupted;
use RedisLock\LostException;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Requirements\Requirement;
use RedisLock\Symfony\Support\Connections;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\HandledStamp;
use Symfony\Component\Messenger\Stamp\NoAutoAckStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Throwable;
use WeakMap;

/**
 * The stack of dispatches in each fiber. It decides when a lock is released: the middleware commits, then a fenced
 * batch is acknowledged, and then the locks of finished handlers are released.
 *
 * @internal
 */
final class Dispatches
{
	/** @var array<int, Dispatch> by fiber */
	private array $innermost = [];

	/** @var WeakMap<HeldLock, true>|null the locks of a worker's messages, for as long as their envelopes exist */
	private ?WeakMap $unacknowledged = null;

	private Releaser $releaser;

	public function __construct(private readonly Checkpoints $checkpoints, private readonly Connections $connections)
	{
	}

	/** Call it before the first lock is acquired. */
	public function setReleaser(Releaser $releaser): void
	{
		$this->releaser = $releaser;
	}

	public function current(): ?Dispatch
	{
		return $this->innermost[$this->fiber()] ?? null;
	}

	/** @param Closure(Dispatch): Envelope $work runs in a new Dispatch */
	public function run(Envelope $envelope, bool $mayLockLate, Closure $work): Envelope
	{
		$fiber = $this->fiber();
		$outer = $this->current();
		// A worker may run inside a handler. Its messages do not belong to that handler's work.
		$isConsumed = $envelope->last(ConsumedByWorkerStamp::class) !== null;
		$dispatch = new Dispatch($isConsumed ? null : $outer, $mayLockLate, $this->isInTransaction());
		$dispatch->queue = $isConsumed ? $envelope->last(ReceivedStamp::class)?->getTransportName() : $outer?->queue;
		$handled = null;
		$problem = null;
		try {
			$this->innermost[$fiber] = $dispatch;
			return $handled = $dispatch->run(static fn (): Envelope => $work($dispatch));
		} catch (Throwable $problem) {
			throw $problem;
		} finally {
			try {
				$this->end($dispatch, $handled, $problem);
			} finally {
				$this->innermost = array_filter([$fiber => $outer] + $this->innermost);
			}
		}
	}

	public function beforeHandler(): void
	{
		$dispatch = $this->current();
		if ($dispatch !== null) {
			$dispatch->inTransaction = $this->isInTransaction();
		}
	}

	/** The lock of a message in a batch is held until its handler acknowledges it. */
	public function finishOnAck(HeldLock $held, AckStamp $stamp): AckStamp
	{
		$this->unacknowledged ??= new WeakMap();
		$this->unacknowledged[$held] = true;
		return new AckStamp(function (Envelope $envelope, ?Throwable $problem = null) use ($stamp, $held): void {
			// A batch runs under the checkpoints of the message that filled it, too.
			foreach ([$held->lock, ...$this->checkpoints->locks()] as $one) {
				if ($problem === null && $one->timesStopped() > 0) {
					$name = Printable::text($one->name);
					$problem = new LostException("The lock \"$name\" was lost while the batch ran.");
					$envelope = $envelope->withoutAll(HandledStamp::class);
				}
			}
			Uninterrupted::run(fn () => $this->finish($held, $problem));
			$stamp->ack($envelope, $problem);
		});
	}

	/** Whether a handler of this process has the lock, or a message that waits in a batch. */
	public function holds(string $name): bool
	{
		foreach ($this->unacknowledged ?? [] as $held => $_) {
			if ($held->lock->name === $name && !$held->isEnded) {
				return true;
			}
		}
		return in_array($name, array_column($this->checkpoints->locks(), 'name'), true);
	}

	/** Releases the lock of a message whose handler will not run, without a minimum hold. */
	public function giveUpLock(Dispatch $dispatch): void
	{
		$held = $dispatch->isBorrowed ? null : $dispatch->held;
		$dispatch->scope?->close();
		$dispatch->scope = null;
		$dispatch->claim = null;
		$dispatch->held = null;
		$dispatch->isBorrowed = false;
		$dispatch->isLockedFirst = false;
		if ($held === null) {
			return;
		}
		$this->checkpoints->remove($held->lock);
		if ($this->isInTransaction()) {
			// It may have been left by an earlier message, whose work is not committed yet.
			$dispatch->addFinished($held);
		} else {
			Uninterrupted::run(fn () => $this->releaser->release($held));
		}
	}

	/** @param Requirement|null $required what the message needs after the middleware */
	public function reviseEarlyLock(Envelope $envelope, ?Requirement $required): void
	{
		$dispatch = $this->current();
		if ($dispatch?->early?->suits($envelope->getMessage(), $required) === false) {
			$this->giveUpEarlyLock($dispatch, $dispatch->early, $required);
		}
	}

	/** @param Requirement|null $next what the message needs instead */
	public function giveUpEarlyLock(Dispatch $dispatch, EarlyLock $early, ?Requirement $next): void
	{
		$held = $dispatch->held;
		$claim = $dispatch->claim;
		$isBorrowed = $dispatch->isBorrowed;
		$isTakenOver = $next?->name === $early->required->name;
		$dispatch->scope?->close();
		$dispatch->early = null;
		$dispatch->held = null;
		$dispatch->scope = null;
		$dispatch->isBorrowed = false;
		// A later claim, our own or a worker's, would get the middleware's commit refused.
		$dispatch->claim = $isTakenOver && $next->fenceWrites ? $claim : null;
		$awaitsCommit = $early->isInherited || ($claim !== null && $this->isInTransaction());
		$dispatch->isLockedFirst = $isTakenOver && $held?->lock->mayGoOn() && $held->mutex->isHeld()
			&& ($claim !== null || !$next->fenceWrites);
		if ($held === null || $isBorrowed) {
			return;
		}
		$this->checkpoints->remove($held->lock);
		if ($isTakenOver || $awaitsCommit) {
			$dispatch->addFinished($held);
		} else {
			Uninterrupted::run(fn () => $this->releaser->release($held));
		}
	}

	/** Releases the locks of finished handlers, or leaves that to an enclosing message whose transaction is open. */
	private function end(Dispatch $dispatch, ?Envelope $handled, ?Throwable $problem): void
	{
		$dispatch->scope?->close();
		foreach ($dispatch->acknowledgements as $acknowledge) {
			$acknowledge($problem);
		}
		if ($problem !== null) {
			foreach ($dispatch->finishedLocks() as $held) {
				// Its work is rolled back.
				$held->minHold = 0.0;
			}
		}
		if ($dispatch->held !== null && !$dispatch->isBorrowed) {
			$this->checkpoints->remove($dispatch->held->lock);
			// HandlerGuard does not see a flush that is stopped in the middleware around it.
			$isStopped = $dispatch->held->lock->timesStopped() > 0 || $dispatch->claim?->refusal !== null;
			if ($problem !== null && $isStopped) {
				$this->connections->markStale();
			}
			// A batch handler has only put it aside. The lock is held until it acknowledges the message.
			if ($handled?->last(NoAutoAckStamp::class) === null) {
				$this->finish($dispatch->held, $problem);
			}
			if ($dispatch->early !== null && $problem === null) {
				// A middleware has ended the dispatch before the handler.
				$dispatch->held->minHold = $dispatch->held->minHoldOfBorrowers;
			}
		}
		$finished = $dispatch->finishedLocks();
		$dispatch->forgetFinished();
		$parent = $dispatch->parent;
		if ($finished !== [] && $parent !== null && $parent->inTransaction !== false && $this->isInTransaction()) {
			foreach ($finished as $held) {
				$parent->addFinished($held);
			}
			return;
		}
		foreach ($finished as $held) {
			$this->releaser->release($held);
		}
	}

	private function finish(HeldLock $held, ?Throwable $problem): void
	{
		if (!$held->finish($problem !== null)) {
			return;
		}
		$dispatch = $this->current();
		if ($dispatch === null) {
			$this->releaser->release($held);
		} else {
			$dispatch->addFinished($held);
		}
	}

	private function isInTransaction(): bool
	{
		return array_sum($this->connections->transactionLevels()) > 0;
	}

	private function fiber(): int
	{
		return spl_object_id(Fiber::getCurrent() ?? $this);
	}
}
