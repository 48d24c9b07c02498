<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use LogicException;
use Psr\Log\LoggerInterface;
use RedisLock\Common\Retry\AllLocks;
use RedisLock\Common\Retry\Cause;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Report;
use RedisLock\LockProvider;
use RedisLock\Mutex;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Config\Timeouts;
use RedisLock\Symfony\Locks\LockName;
use RedisLock\Symfony\Messenger\KeptLockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Requeueing\Turns;
use RedisLock\Symfony\Requeueing\Waker;
use RedisLock\Symfony\Requeueing\WokenStamp;
use RedisLock\Symfony\Requirements\Requirement;
use RedisLock\Symfony\Support\CheckpointRenewal;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Throwable;
use WeakReference;

/**
 * Acquires, fences and releases locks, for messages and run() alike. The Dispatch keeps the locks, and decides when
 * they are released. Work without a lock does not need this class or its services, so the class is only created for the
 * first lock.
 *
 * @internal
 */
final class Locker
{
	private const UNRELEASED_LIMIT = 100;

	/** @var array<array-key, HeldLock> the locks whose release has failed, by name, oldest first */
	private array $unreleased = [];

	/** Null until a message with a list has found a lock busy. */
	private ?Turns $turns = null;

	/** @param Closure(): LockProvider $client */
	public function __construct(
		private readonly Closure $client,
		private readonly Checkpoints $checkpoints,
		private readonly KeptLocks $keptLocks,
		private readonly bool $confirmRelease,
		private readonly ?LoggerInterface $logger,
		private readonly HandlerGuard $guard = new HandlerGuard(),
		private readonly ?FencedWrites $writes = null,
		private readonly ?Readiness $readiness = null,
		private readonly ?Waker $waker = null,
	) {
	}

	/**
	 * Gives the dispatch all its locks and claims, or none. The caller must keep this step from being interrupted.
	 *
	 * @param bool $mayTakeTurn whether a message with a list may wait longer than $wait, as Turns decides, so that it
	 *        does not starve
	 * @return bool false: somebody else holds the dispatch's busyLock()
	 */
	public function acquire(
		Dispatch $dispatch,
		Requirement $required,
		Work $work,
		float $wait,
		bool $mayTakeTurn = false,
	): bool {
		if ($required->fenceWrites && $this->writes === null) {
			throw new LogicException(
				'fenceWrites needs the redislock bundle, DoctrineBundle, '
					. 'and a connection in redislock.fence_connections.',
			);
		}
		if ($required->fenceWrites) {
			$this->readiness?->beforeLock($work);
		}
		$isHeld = count($required->names) === 1
			? $this->hold($dispatch, $required, $work, $wait)
			: $this->holdAll($dispatch, $required, $work, $wait, $mayTakeTurn);
		if (!$isHeld) {
			return false;
		}
		if ($required->fenceWrites) {
			$claims = [];
			$check = null;
			foreach ($required->names as $name) {
				$held = $dispatch->held()[$name];
				$lender = $dispatch->lenderOf($name);
				$claims[$name] = $dispatch->claims()[$name] ?? $lender?->claims()[$name] ?? $this->writes->claim($held);
				if ($lender === null) {
					$check = $check?->withClaim($claims[$name]) ?? $this->writes->successorCheck($claims[$name]);
					$held->reacquisition->relyOn($check);
				}
			}
			$dispatch->fence($claims, $dispatch->mayLockLate ? $this->writes->open($claims) : null);
			foreach ($claims as $claim) {
				$this->writes->refuseOldSnapshot($claim, $work);
			}
		}
		return true;
	}

	/**
	 * Warns if the work has waited for a lock that an enclosing handler or callback holds. Call this method if the lock
	 * was not acquired.
	 */
	public function reportWaitForOwnLock(Dispatch $dispatch, Requirement $required, Work $work): void
	{
		if ($required->wait > 0.0 && $dispatch->isRunningUnder($dispatch->busyLock())) {
			Report::ofOwnLock($work->name())->log(fn (string $line) => $this->logger?->warning($line));
		}
	}

	/**
	 * Runs the work under the locks that the dispatch holds, with its writes fenced and with current data.
	 *
	 * @template T
	 * @param Closure(?AckStamp): T $handler as for FencedWrites::run()
	 * @return T
	 */
	public function run(Dispatch $dispatch, Requirement $required, Work $work, Closure $handler): mixed
	{
		$locks = $dispatch->held() ?: throw new LogicException('The work has no lock.');
		$all = count($locks) === 1 ? [] : array_map(WeakReference::create(...), array_column($locks, 'lock'));
		foreach ($locks as $held) {
			$held->lock->useOnce($this->writes?->once);
			$held->lock->standFor($all);
		}
		$guarded = function (?AckStamp $stamp) use ($dispatch, $locks, $work, $handler): mixed {
			$dispatch->beginWork();
			return $this->guard->run($locks, $work, static fn (): mixed => $handler($stamp));
		};
		return $dispatch->runLocked($work->subject(), $required, fn (): mixed => $this->writes === null
			? $guarded(null)
			: $this->writes->run($dispatch, $work, $dispatch->claims(), $guarded));
	}

	/** @param Requirement $required has only one name */
	private function hold(Dispatch $dispatch, Requirement $required, Work $work, float $wait): bool
	{
		// Borrow the lock from an enclosing message, because a middleware may dispatch a second message that needs the
		// same lock.
		$lender = $dispatch->lenderOf($required->name);
		$held = $lender?->held()[$required->name] ?? $this->take($dispatch, $required, $work, $wait);
		if ($held === null) {
			$dispatch->noteBusyLock($required->name);
			return false;
		}
		$dispatch->hold($held, isBorrowed: $lender !== null);
		return true;
	}

	private function holdAll(
		Dispatch $dispatch,
		Requirement $required,
		Work $work,
		float $wait,
		bool $mayTakeTurn,
	): bool {
		$all = $this->allLocks($dispatch, $required, $work, INF);
		// Take the locks of run() in order, because the bus's transaction keeps each lock until its commit anyway.
		if ($work->envelope === null && $dispatch->isInTransactionOfBus()) {
			return $all->takeInOrder($wait) === null;
		}
		if ($all->take($wait) === null) {
			return true;
		}
		if ($work->envelope === null) {
			return false;
		}
		$this->leaveOthers($required, $work->envelope, $dispatch->busyLock());
		$inTurn = fn (float $wait, float $total): ?string =>
			$this->allLocks($dispatch, $required, $work, $total)->takeInOrder($wait);
		$this->turns ??= new Turns($this->client);
		return $mayTakeTurn && $this->turns->take($required, $work->envelope, $dispatch->busyLock(), $inTurn);
	}

	private function allLocks(Dispatch $dispatch, Requirement $required, Work $work, float $longestWait): AllLocks
	{
		$taken = [];
		$acquire = function (string $name, float $wait) use ($dispatch, $required, $work, &$taken): bool {
			$awaitsCommit = $dispatch->hasFinished($name);
			$isHeld = $this->hold($dispatch, $required->only($name), $work, $wait);
			if ($isHeld) {
				$taken[] = [$name, $awaitsCommit];
			}
			return $isHeld;
		};
		$releaseAll = static function () use ($dispatch, &$taken): void {
			while (($last = array_pop($taken)) !== null) {
				$dispatch->giveBack(...$last);
			}
		};
		return new AllLocks($required->names, $acquire, $releaseAll, $longestWait);
	}

	/**
	 * Frees a message's other locks for other messages, because one lock of its list is busy. This includes the locks
	 * that the message has not tried to acquire in this delivery.
	 */
	private function leaveOthers(Requirement $required, Envelope $envelope, string $busy): void
	{
		$client = ($this->client)();
		foreach (array_diff($required->names, [$busy]) as $name) {
			// Release a lock that was kept for this retry, because the requeued copy loses the token and would wait for
			// that lock.
			$token = self::keptToken($client, $name, $envelope);
			if ($token !== null) {
				Timeouts::retry($client)->releaseToken($client, LockName::fit($name), $token);
			}
			// Wake the next message that waits for this lock. A release wakes only one message, and this message cannot
			// run now.
			if ($token !== null || $envelope->last(WokenStamp::class) !== null) {
				$this->waker?->noteRelease($client, $name, 0.0, wasUsed: false);
			}
		}
	}

	private function take(Dispatch $dispatch, Requirement $required, Work $work, float $wait): ?HeldLock
	{
		$began = hrtime(true);
		$previous = $dispatch->takeFinished($required->name);
		$held = $this->takeMutex($required, $work, $previous, $wait);
		if ($held === null) {
			return null;
		}
		if ($required->keepForRetry && $work->isInWorker()) {
			$held->keepFor = $work->subject();
		}
		$held->logContext = $work->logContext() + [
			'lock' => Printable::text($required->name),
			'wait_ms' => round((hrtime(true) - $began) / 1e6, 1),
			'fence' => $held->fence,
		];
		$this->logger?->debug(
			$held->reword('Message {class}: lock "{lock}" acquired, waited {wait_ms} ms, fence {fence}.'),
			$held->logContext,
		);
		return $held;
	}

	/**
	 * Acquires the lock, or takes it over from an earlier attempt or an earlier message of the transaction.
	 *
	 * @param HeldLock|null $previous the same lock, if a finished handler still holds it until the commit
	 */
	private function takeMutex(Requirement $required, Work $work, ?HeldLock $previous, float $wait): ?HeldLock
	{
		$client = ($this->client)();
		// Repeat an earlier release that has failed, or the old lock would block this process's own next message.
		($this->unreleased[$required->name] ?? null)?->release(isRepeat: true);
		unset($this->unreleased[$required->name]);
		$name = LockName::fit($required->name);
		$renewFor = Capabilities::renews() ? $required->renewFor : 0.0;
		$mutex = $client->lock($name, $required->ttl, renewFor: $renewFor, label: $work->label());
		$previous?->reacquisition->end();
		$token = $previous?->mutex->detach() ?? self::keptToken($client, $required->name, $work->envelope);
		$fence = ($token === null ? null : self::takeOver($client, $mutex, $token))
			?? Timeouts::retry($client)->acquire(static fn (float $rest) => $mutex->acquire($rest), $wait);
		if ($fence === null) {
			return null;
		}
		$renewal = Capabilities::renews() ? null : new CheckpointRenewal($mutex, $required->ttl, $required->renewFor);
		$checked = $this->checkpoints->automatic && $required->renewFor > 0.0;
		$lock = new MessageLock($required->name, $fence, $mutex, $renewal, $checked);
		$report = fn () => $this->logger?->warning(
			'Lock "{lock}" was lost, and Redis has no record of another holder. Its holder has acquired it again.',
			['lock' => Printable::text($required->name)],
		);
		$reacquisition = new Reacquisition($mutex, $client, $name, max($required->renewFor, $required->ttl), $report);
		$lock->useReacquisition($reacquisition);
		$release = $this->release(...);
		return new HeldLock($lock, $mutex, $required->ttl, $reacquisition, $client, $required->minHold, $release);
	}

	private static function keptToken(LockProvider $client, string $name, ?Envelope $envelope): ?string
	{
		$stamps = $envelope?->all(KeptLockStamp::class) ?? [];
		if ($stamps === []) {
			return null;
		}
		$isOwn = static fn (KeptLockStamp $stamp): bool => $stamp->isFor($name);
		$kept = array_reverse(array_filter($stamps, $isOwn))[0] ?? null;
		$inspect = static fn (): array => $client->inspect(LockName::fit($name));
		return $kept !== null && Timeouts::retry($client)->call($inspect)['fence'] === $kept->fence
			? $kept->token
			: null;
	}

	private static function takeOver(LockProvider $client, Mutex $mutex, #[\SensitiveParameter] string $token): ?int
	{
		$retry = Timeouts::retry($client);
		$fence = $retry->call(static fn (): ?int => $mutex->attach($token));
		return $fence !== null && $retry->call(static fn (): bool => $mutex->renew()) ? $fence : null;
	}

	/** Releases the lock, or keeps it for the retry, and logs the outcome. Only the first call counts. */
	private function release(HeldLock $held): void
	{
		if ($held->isEnded) {
			return;
		}
		$held->isEnded = true;
		$held->reacquisition->end();
		// Tell the Waker about a lock that is kept for a retry too, because that lock is released if no retry follows.
		$remainingHold = $held->minHold - $held->age() / 1e9;
		$this->waker?->noteRelease($held->client, $held->lock->name, $remainingHold, $held->hasFailed !== null);
		$message = $held->keepFor;
		// Drop the reference to the message, because KeptLocks is a WeakMap whose values must not refer to their keys.
		$held->keepFor = null;
		if ($held->hasFailed && $message !== null) {
			$this->keptLocks->keep($message, $held);
			return;
		}
		$context = $held->logContext + ['hold_ms' => round($held->age() / 1e6, 1)];
		$reason = Cause::ofLoss($held->mutex);
		$context += $reason === null ? [] : ['reason' => Printable::text($reason)];
		try {
			$released = $held->release($this->confirmRelease);
		} catch (Throwable $failure) {
			// Only log the failure, because the handler has already finished. The lock expires with its TTL, or this
			// process repeats the release when it needs the lock again.
			$this->unreleased[$held->lock->name] = $held;
			$this->unreleased = array_slice($this->unreleased, -self::UNRELEASED_LIMIT, preserve_keys: true);
			$this->logger?->warning(
				$held->reword('Message {class}: lock "{lock}" could not be released: {problem}'),
				$context + ['problem' => Printable::text($failure->getMessage()), 'exception' => $failure],
			);
			return;
		}
		if ($released && $held->hasFailed === null) {
			$this->logger?->debug($held->reword('Message {class}: lock "{lock}" was released unused.'), $context);
		} elseif ($released) {
			$this->logger?->info(
				$held->reword('Message {class}: lock "{lock}" waited {wait_ms} ms, held {hold_ms} ms, fence {fence}.'),
				$context,
			);
		} else {
			$text = 'Message {class}: lock "{lock}" was lost before the handler was done, after {hold_ms} ms.';
			$this->logger?->warning($held->reword($text) . ($reason === null ? '' : ' {reason}'), $context);
		}
	}
}
