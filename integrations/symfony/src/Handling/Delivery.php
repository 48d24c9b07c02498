<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use Psr\Log\LoggerInterface;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Uninterrupted;
use RedisLock\Symfony\Config\IgnoredLockException;
use RedisLock\Symfony\Flush\UnflushedNotice;
use RedisLock\Symfony\Messenger\KeptLockStamp;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Requeueing\MessageLabel;
use RedisLock\Symfony\Requeueing\ScheduledRun;
use RedisLock\Symfony\Requeueing\UnsendableException;
use RedisLock\Symfony\Requirements\Requirement;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\HandlerArgumentsStamp;
use Throwable;
use WeakMap;
use WeakReference;

/**
 * Delivers a message that needs a lock. If the message gets the lock, Locker runs the rest of the bus. Otherwise,
 * Admission decides what happens to the message.
 *
 * @internal
 */
final class Delivery
{
	/** How long each attempt waits for the lock of a message that cannot be requeued, in seconds. */
	private const WAIT_IN_PLACE = 5.0;

	/** @var WeakMap<MessageLock, WeakReference<object>> the message to whose handlers each lock was passed */
	private WeakMap $messages;

	public function __construct(
		private readonly Locker $locker,
		public readonly Admission $admission,
		private readonly Dispatches $dispatches,
		private readonly Routing $routing,
		private readonly ?LoggerInterface $logger,
		private readonly ?FencedWrites $writes = null,
		private readonly ?UnflushedNotice $notice = null,
	) {
		$this->messages = new WeakMap();
	}

	public function lockEarly(Dispatch $dispatch, Requirement $required, Envelope $envelope): void
	{
		$work = Work::ofMessage($envelope);
		$dispatch->lockEarly(
			$envelope->getMessage(),
			$required,
			fn (): bool => $this->locker->acquire($dispatch, $required, $work, $required->wait),
			fn (): ?array => $this->writes?->readBeforeMiddleware($dispatch, $work),
		);
	}

	/**
	 * @param bool $isBehindMiddleware a middleware of the application is already running, and only finishes after a
	 *        requeue
	 */
	public function run(
		Dispatch $dispatch,
		Requirement $required,
		Envelope $envelope,
		StackInterface $stack,
		bool $isBehindMiddleware,
	): Envelope {
		$scheduled = $this->admission->beginScheduledRun($required, $envelope);
		try {
			for ($isFirst = true;; $isFirst = false) {
				try {
					$wait = $isFirst ? $required->wait : max($required->wait, self::WAIT_IN_PLACE);
					$run = $isFirst ? null : $scheduled;
					return $this->attempt($dispatch, $required, $envelope, $stack, $isBehindMiddleware, $wait, $run);
				} catch (UnsendableException $unsendable) {
					$scheduled?->skipIfDone();
					$this->prepareToWait($dispatch, $required, $envelope, $unsendable, $isFirst);
				}
			}
		} finally {
			if ($dispatch->mayHaveRun()) {
				$scheduled?->end();
			}
		}
	}

	/**
	 * Runs the rest of the bus, and fences its writes if a batch of fenced messages is waiting. Even a flush or a
	 * message without a lock can make the batch handler process that batch.
	 */
	public function passOn(Dispatch $dispatch, Envelope $envelope, StackInterface $stack): Envelope
	{
		return $this->writes?->hasBatches()
			? $this->writes->run($dispatch, Work::ofMessage($envelope), [], self::restOfBus($envelope, $stack))
			: $stack->next()->handle($envelope, $stack);
	}

	private function attempt(
		Dispatch $dispatch,
		Requirement $required,
		Envelope $envelope,
		StackInterface $stack,
		bool $isBehindMiddleware,
		float $wait,
		?ScheduledRun $waitingRun,
	): Envelope {
		try {
			$left = $dispatch->held() === [] ? $this->admission->beforeWait($required, $envelope) : null;
			if ($left !== null) {
				return $left;
			}
			$isHeld = $this->obtain($dispatch, $required, $envelope, $wait, isWaitingRun: $waitingRun !== null);
			$waitingRun?->skipIfDone();
		} catch (Throwable $failure) {
			return $this->postpone($dispatch, $required, $envelope, $failure);
		}
		// Remove the stamps of kept locks, because they have been used, and would pile up with each retry.
		$envelope = $envelope->withoutAll(KeptLockStamp::class);
		if (!$isHeld) {
			$this->admission->allowDuplicates($envelope);
			$this->locker->reportWaitForOwnLock($dispatch, $required, Work::ofMessage($envelope));
			return $this->admission->resolve($dispatch, $required, $envelope, $isBehindMiddleware);
		}
		try {
			return $this->handle($dispatch, $required, $envelope, $stack);
		} catch (Throwable $failure) {
			if ($dispatch->mayHaveRun() || $envelope->last(ConsumedByWorkerStamp::class) === null) {
				throw $failure;
			}
			return $this->postpone($dispatch, $required, $envelope, $failure);
		}
	}

	/** @return bool false: somebody else holds one of the locks */
	private function obtain(
		Dispatch $dispatch,
		Requirement $required,
		Envelope $envelope,
		float $wait,
		bool $isWaitingRun,
	): bool {
		// Do not acquire again if the message was locked early, or if a middleware repeats the rest of the bus. Do not
		// repeat a refused early attempt either: it would wait again, and take the lock after the middleware's reads.
		if ($dispatch->confirmEarlyLock() || $dispatch->held() !== []) {
			return $dispatch->held() !== [];
		}
		// Refuse a late lock only if there is a database, because a middleware cannot have read outdated rows
		// otherwise.
		if ($this->writes !== null && $dispatch->isTooLateFor($required)) {
			$this->refuseLateLock($dispatch, $envelope);
		}
		$work = Work::ofMessage($envelope);
		// Allow no turn in the first attempt of a scheduled run. The holder may be another server that does the same
		// run, and only the later attempts check after their wait whether the run is already done.
		$mayTakeTurn = count($required->names) > 1 && $work->isInWorker()
			&& ($isWaitingRun || !$this->admission->isScheduledRun($envelope));
		$acquire = fn (): bool => $this->locker->acquire($dispatch, $required, $work, $wait, $mayTakeTurn);
		return Uninterrupted::run($acquire);
	}

	/**
	 * Throws because a middleware has chosen the lock too late. It only logs a warning if the exception would make
	 * Messenger delete the message whose handler has dispatched this one.
	 */
	private function refuseLateLock(Dispatch $dispatch, Envelope $envelope): void
	{
		$problem = 'A middleware has chosen the lock or the transport of ' . get_debug_type($envelope->getMessage())
			. ', so the database may have been read before the lock. List redislock.messenger_middleware after that '
			. 'middleware.';
		if (!$this->routing->deletesFailedMessages($dispatch->parent?->queue)) {
			throw new IgnoredLockException($problem);
		}
		$this->logger?->warning($problem);
	}

	private function postpone(Dispatch $dispatch, Requirement $required, Envelope $envelope, Throwable $cause): Envelope
	{
		$dispatch->giveUpLock();
		$this->admission->allowDuplicates($envelope);
		return $this->admission->postpone($envelope, $required->name, $cause);
	}

	/** Prepares another attempt for a message that cannot be requeued, because a failure could lose the message. */
	private function prepareToWait(
		Dispatch $dispatch,
		Requirement $required,
		Envelope $envelope,
		UnsendableException $unsendable,
		bool $isFirst,
	): void {
		// Fail if the handler may have run, or if this process holds one of the locks, which it cannot release while it
		// waits.
		if ($dispatch->mayHaveRun() || array_filter($required->names, $this->dispatches->holds(...)) !== []) {
			throw $unsendable->getPrevious() ?? $unsendable;
		}
		if (!$isFirst) {
			// Pause to avoid a busy loop, because an attempt can fail at once.
			sleep(1);
			return;
		}
		$this->logger?->warning(
			'Message {class} cannot be requeued, so the worker waits for lock "{lock}": {problem}',
			Printable::context([
				'class' => $envelope->getMessage()::class,
				'lock' => $dispatch->busyLock() === '' ? $required->name : $dispatch->busyLock(),
				'problem' => $unsendable->getMessage(),
			]),
		);
	}

	private function handle(
		Dispatch $dispatch,
		Requirement $required,
		Envelope $envelope,
		StackInterface $stack,
	): Envelope {
		$envelope = $this->withLocks(MessageLabel::unmark($envelope), $dispatch->held(), $required);
		$work = Work::ofMessage($envelope);
		if (!$work->isInWorker()) {
			$dispatch->logUnflushedAtEnd($this->notice?->watch($required->name));
		}
		return $this->locker->run($dispatch, $required, $work, self::restOfBus($envelope, $stack));
	}

	/** @param array<HeldLock> $held by name */
	private function withLocks(Envelope $envelope, array $held, Requirement $required): Envelope
	{
		$others = $envelope->last(HandlerArgumentsStamp::class)?->getAdditionalArguments() ?? [];
		// Remove the locks of a failed attempt from the arguments, because sync:// retries with that attempt's
		// envelope.
		$message = WeakReference::create($envelope->getMessage());
		while (($others[0] ?? null) instanceof MessageLock && ($this->messages[$others[0]] ?? null) === $message) {
			array_shift($others);
		}
		foreach ($held as $one) {
			$this->messages[$one->lock] = $message;
		}
		$acknowledge = $envelope->last(AckStamp::class);
		if ($acknowledge !== null) {
			$envelope = self::withAck($envelope, $this->dispatches->finishOnAck($held, $acknowledge));
		}
		$arguments = new HandlerArgumentsStamp([$held[$required->asListed[0]]->lock, ...$others]);
		return $envelope->withoutAll(HandlerArgumentsStamp::class)->with($arguments);
	}

	/** @return Closure(?AckStamp): Envelope */
	private static function restOfBus(Envelope $envelope, StackInterface $stack): Closure
	{
		return static fn (?AckStamp $stamp): Envelope =>
			$stack->next()->handle($stamp === null ? $envelope : self::withAck($envelope, $stamp), $stack);
	}

	private static function withAck(Envelope $envelope, AckStamp $stamp): Envelope
	{
		return $envelope->withoutAll(AckStamp::class)->with($stamp);
	}
}
