<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use RedisLock\Pdo\Table\Claim;
use RedisLock\Pdo\Writes\Scope;
use RedisLock\Symfony\Requirements\Requirement;
use RedisLock\Symfony\Support\SafePoint;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\NoAutoAckStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\SentStamp;
use Throwable;

/**
 * One message's way through the middleware, including the second pass that sync:// makes. Locks are released at its
 * end, when the middleware has committed.
 *
 * @internal
 */
final class Dispatch
{
	/** The transport from which a worker has received this message, or the one whose handler has sent it. */
	public ?string $queue = null;

	/** The message's own lock. */
	public ?HeldLock $held = null;

	/** The lock belongs to an enclosing message, which releases it. */
	public bool $isBorrowed = false;

	public ?Claim $claim = null;

	/** Until the message is handled, or turns out not to need that lock. */
	public ?EarlyLock $early = null;

	/** The name of the lock with which the message was expected to be handled here, before any middleware ran. */
	public ?string $expectedLock = null;

	/** The lock and the claim came before the middleware, so what it has read is current. */
	public bool $isLockedFirst = false;

	/** Middleware of the application runs before the lock is acquired, and so ends after a requeue. */
	public bool $isBehindMiddleware = false;

	/** @var array<string, mixed>|null the databases that the entities were compared with before the middleware */
	public ?array $comparedWith = null;

	/** @var array<int, array<class-string, array<string, object>>> those entities, as in Databases::loadedEntities() */
	public array $compared = [];

	/** Fences the middleware of a synchronous message. */
	public ?Scope $scope = null;

	/** The message, while the rest of the bus runs under its lock. */
	public ?object $running = null;

	/** What that message was locked with. */
	public ?Requirement $runningWith = null;

	/** The rest of the bus has begun under the lock, and LockGate has not refused the message. */
	public bool $mayHaveRun = false;

	/** The message has met its own earlier delivery for the second time, so no further copy may be made. */
	public bool $mustStay = false;

	/** Whether the handler began inside a transaction; null before the handler. */
	public ?bool $inTransaction = null;

	/** @var list<Closure(?Throwable): void> acknowledgements of a fenced batch, which wait for the commit */
	public array $acknowledgements = [];

	/**
	 * @var array<array-key, array<int, HeldLock>> locks whose handlers have finished, and whose work may be
	 * uncommitted. They are kept by name, because an import can have thousands
	 */
	private array $finished = [];

	/**
	 * @param bool $mayLockLate the application has a database, which middleware may read before the lock is acquired
	 * @param bool $isInSendersTransaction a transaction was open before the middleware, and so will outlast it
	 */
	public function __construct(
		public readonly ?self $parent,
		public readonly bool $mayLockLate,
		private readonly bool $isInSendersTransaction,
	) {
	}

	/** Whether an inner lock lasts until the open transaction ends, as it does under doctrine_transaction. */
	public function keepsLocksUntilCommit(): bool
	{
		return $this->inTransaction !== false
			&& (!$this->isInSendersTransaction || $this->parent?->keepsLocksUntilCommit());
	}

	/** Whether the envelope is this message, coming back from sync://. */
	public function continuesWith(Envelope $envelope): bool
	{
		// A message that a worker of Messenger 8.2 forwards keeps that worker's stamp.
		$isForwarded = $this->early?->message === $envelope->getMessage();
		return $this->running === null
			&& $envelope->last(ReceivedStamp::class) !== null
			&& $envelope->last(SentStamp::class) !== null
			&& ($isForwarded || $envelope->last(ConsumedByWorkerStamp::class) === null);
	}

	/** False if a middleware has passed on a further message with another lock, which needs a Dispatch of its own. */
	public function accepts(?Requirement $required): bool
	{
		return $this->held === null || ($this->running === null && $this->held->lock->name === $required?->name);
	}

	/** Whether the handler of this message or of an enclosing one runs under the lock. */
	public function isRunningUnder(string $name): bool
	{
		return ($this->running !== null && $this->held?->lock->name === $name) || $this->parent?->isRunningUnder($name);
	}

	/** The enclosing message that holds this lock, if its handler has not begun. */
	public function lenderOf(string $name): ?self
	{
		if ($this->parent?->held?->lock->name !== $name) {
			return $this->parent?->lenderOf($name);
		}
		return $this->parent->early === null ? null : $this->parent;
	}

	public function addFinished(HeldLock $held): void
	{
		$this->finished[$held->lock->name][spl_object_id($held)] = $held;
	}

	/** @return list<HeldLock> */
	public function finishedLocks(): array
	{
		return array_merge(...array_values($this->finished));
	}

	public function forgetFinished(): void
	{
		$this->finished = [];
	}

	/** Whether this lock only waits for the commit. */
	public function hasFinished(string $name): bool
	{
		return !empty($this->finished[$name]) || $this->parent?->hasFinished($name);
	}

	/** Removes and returns a lock that only waits for the commit, so that the next message need not wait for it. */
	public function takeFinished(string $name): ?HeldLock
	{
		foreach ($this->finished[$name] ?? [] as $id => $held) {
			if ($held->minHold <= $held->age() / 1e9 && $held->lock->mayGoOn() && $held->mutex->isHeld()) {
				unset($this->finished[$name][$id]);
				return $held;
			}
		}
		return $this->parent?->takeFinished($name);
	}

	/**
	 * Runs the middleware. A refused write fails the message, even if a middleware has swallowed or hidden it.
	 *
	 * @param Closure(): Envelope $middleware
	 */
	public function run(Closure $middleware): Envelope
	{
		try {
			$handled = SafePoint::throughDispatch($middleware);
		} catch (Throwable $problem) {
			$fail = static fn (): Envelope => throw $problem;
			return $this->scope === null ? $fail() : $this->scope->run($fail, static fn (): bool => false);
		}
		$isInBatch = fn (): bool => $this->acknowledgements !== [] || $handled->last(NoAutoAckStamp::class) !== null;
		return $this->scope?->run(static fn (): Envelope => $handled, $isInBatch) ?? $handled;
	}
}
