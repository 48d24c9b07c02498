<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use LogicException;
use Psr\Log\LoggerInterface;
use RedisLock\Common\Retry\Reacquisition;
use RedisLock\Common\Support\Capabilities;
use RedisLock\Common\Support\Printable;
use RedisLock\Common\Support\Uninterrupted;
use RedisLock\FailureException;
use RedisLock\LockProvider;
use RedisLock\Mutex;
use RedisLock\Symfony\Checkpoint\Checkpoints;
use RedisLock\Symfony\Config\FailureTransports;
use RedisLock\Symfony\Config\IgnoredLockException;
use RedisLock\Symfony\Config\Timeouts;
use RedisLock\Symfony\Locks\LockName;
use RedisLock\Symfony\Messenger\KeptLockStamp;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use RedisLock\Symfony\Messenger\MessageLock;
use RedisLock\Symfony\Requeueing\MessageLabel;
use RedisLock\Symfony\Requeueing\ScheduledRun;
use RedisLock\Symfony\Requeueing\UnsendableException;
use RedisLock\Symfony\Requirements\Requirement;
use RedisLock\Symfony\Support\CheckpointRenewal;
use RuntimeException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Middleware\StackInterface;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\HandlerArgumentsStamp;
use Throwable;

/**
 * Acquires the lock of a message, and runs the rest of the bus under it. A message without a lock does not need this
 * class or its services, so LockMiddleware only creates it for the first message that names one.
 *
 * @internal
 */
final class Locker
{
	/** How long each attempt waits for the lock of a message that cannot be requeued, in seconds. */
	private const WAIT_IN_PLACE = 5.0;

	/** @param Closure(): LockProvider $client */
	public function __construct(
		private readonly Closure $client,
		private readonly Releaser $releaser,
		public readonly Admission $admission,
		private readonly Dispatches $dispatches,
		private readonly Checkpoints $checkpoints,
		private readonly HandlerGuard $guard,
		public readonly ?FencedWrites $writes,
		private readonly ?Readiness $readiness,
		private readonly ?FailureTransports $failureTransports,
		private readonly ?LoggerInterface $logger,
	) {
	}

	public function lockEarly(Dispatch $dispatch, Requirement $required, Envelope $envelope): void
	{
		$early = new EarlyLock($envelope->getMessage(), $required, $dispatch->hasFinished($required->name));
		$dispatch->early = $early;
		Uninterrupted::run(function () use ($dispatch, $early, $envelope): void {
			try {
				$this->acquire($dispatch, $early->required, $envelope, $early->required->wait);
			} catch (Throwable $failure) {
				$early->failure = $failure;
			}
		});
		if ($dispatch->claim !== null && $early->failure === null) {
			$this->writes?->readBeforeMiddleware($dispatch, $envelope);
		}
		$dispatch->isLockedFirst = $dispatch->held !== null && $early->failure === null;
	}

	public function run(Dispatch $dispatch, Requirement $required, Envelope $envelope, StackInterface $stack): Envelope
	{
		$scheduled = $this->admission->isScheduledRun($envelope) && !$required->dropIfHeld
			? ScheduledRun::begin(($this->client)(), $required, $envelope)
			: null;
		try {
			for ($isFirst = true;; $isFirst = false) {
				try {
					$wait = $isFirst ? $required->wait : max($required->wait, self::WAIT_IN_PLACE);
					return $this->attempt($dispatch, $required, $envelope, $stack, $wait, $isFirst ? null : $scheduled);
				} catch (UnsendableException $unsendable) {
					$scheduled?->skipIfDone();
					$this->prepareToWait($dispatch, $required, $envelope, $unsendable, $isFirst);
				}
			}
		} finally {
			if ($dispatch->mayHaveRun) {
				$scheduled?->end();
			}
		}
	}

	private function attempt(
		Dispatch $dispatch,
		Requirement $required,
		Envelope $envelope,
		StackInterface $stack,
		float $wait,
		?ScheduledRun $waitingRun,
	): Envelope {
		try {
			$left = $dispatch->held === null ? $this->admission->beforeWait($required, $envelope) : null;
			if ($left !== null) {
				return $left;
			}
			$held = $this->obtain($dispatch, $required, $envelope, $wait);
			$waitingRun?->skipIfDone();
		} catch (Throwable $failure) {
			return $this->postpone($dispatch, $required, $envelope, $failure);
		}
		// Of no use any more: it would only grow with each retry.
		$envelope = $envelope->withoutAll(KeptLockStamp::class);
		if ($held === null) {
			$this->admission->allowDuplicates($envelope);
			return $this->admission->resolve($dispatch, $required, $envelope);
		}
		try {
			return $this->handle($dispatch, $required, $held, $envelope, $stack);
		} catch (Throwable $failure) {
			if ($dispatch->mayHaveRun || $envelope->last(ConsumedByWorkerStamp::class) === null) {
				throw $failure;
			}
			return $this->postpone($dispatch, $required, $envelope, $failure);
		}
	}

	/** @return HeldLock|null null: somebody else holds the lock */
	private function obtain(Dispatch $dispatch, Requirement $required, Envelope $envelope, float $wait): ?HeldLock
	{
		$early = $dispatch->early;
		$dispatch->early = null;
		if ($early?->failure !== null) {
			throw $early->failure;
		}
		// It has the lock already if it was locked early, or if a middleware repeats the rest of the bus. After an
		// early refusal, a second attempt would wait again, and come after the middleware's reads.
		if ($dispatch->held !== null || $early !== null) {
			return $dispatch->held;
		}
		// A middleware may try a fenced message again, because that gets current data as in its sender's transaction.
		$isExpected = $dispatch->expectedLock === $required->name && $required->fenceWrites;
		if ($dispatch->mayLockLate && !$dispatch->isLockedFirst && !$isExpected) {
			$this->refuseLateLock($dispatch, $envelope);
		}
		return Uninterrupted::run(fn (): ?HeldLock => $this->acquire($dispatch, $required, $envelope, $wait));
	}

	/** It only warns a handler whose own message Messenger would delete after the exception. */
	private function refuseLateLock(Dispatch $dispatch, Envelope $envelope): void
	{
		$problem = 'A middleware has chosen the lock or the transport of ' . get_debug_type($envelope->getMessage())
			. ', so the database may have been read before the lock. List redislock.messenger_middleware after that '
			. 'middleware.';
		$queueOfSender = $dispatch->parent?->queue;
		if ($queueOfSender === null || !$this->failureTransports?->isMissingFor($queueOfSender)) {
			throw new IgnoredLockException($problem);
		}
		$this->logger?->warning($problem);
	}

	private function postpone(Dispatch $dispatch, Requirement $required, Envelope $envelope, Throwable $cause): Envelope
	{
		$this->dispatches->giveUpLock($dispatch);
		$this->admission->allowDuplicates($envelope);
		return $this->admission->postpone($envelope, $required->name, $cause);
	}

	/** The worker keeps a message that it cannot requeue, and tries again. Failing could lose the message. */
	private function prepareToWait(
		Dispatch $dispatch,
		Requirement $required,
		Envelope $envelope,
		UnsendableException $unsendable,
		bool $isFirst,
	): void {
		// This process cannot end the holder's work while it waits.
		if ($dispatch->mayHaveRun || $this->dispatches->holds($required->name)) {
			throw $unsendable->getPrevious() ?? $unsendable;
		}
		if (!$isFirst) {
			// Pause, because an attempt that fails need not take any time.
			sleep(1);
			return;
		}
		$this->logger?->warning(
			'Message {class} cannot be requeued, so the worker waits for lock "{lock}": {problem}',
			Printable::context([
				'class' => $envelope->getMessage()::class,
				'lock' => $required->name,
				'problem' => $unsendable->getMessage(),
			]),
		);
	}

	private function handle(
		Dispatch $dispatch,
		Requirement $required,
		HeldLock $held,
		Envelope $envelope,
		StackInterface $stack,
	): Envelope {
		try {
			$dispatch->running = $envelope->getMessage();
			$dispatch->runningWith = $required;
			$envelope = $this->withLock(MessageLabel::unmark($envelope), $held);
			$handle = function (Envelope $envelope) use ($dispatch, $held, $stack): Envelope {
				$dispatch->mayHaveRun = true;
				return $this->guard->run($held, $envelope, $stack);
			};
			$handled = $this->writes?->run($dispatch, $envelope, $dispatch->claim, $handle) ?? $handle($envelope);
			if ($dispatch->isBorrowed) {
				$held->minHoldOfBorrowers = max($held->minHoldOfBorrowers, $required->minHold);
			}
			$this->checkpoints->afterHandler($held->lock);
			return $handled;
		} catch (LockHeldElsewhereException | FailureException $problem) {
			$message = $envelope->getMessage();
			if (!$message instanceof Callback || !$dispatch->claim?->hasWritten) {
				throw $problem;
			}
			// Replace the inner lock's exception, because it tells the caller of run() that nothing has run.
			throw new RuntimeException(Printable::text("The callback at $message->label had already written under the "
				. "lock \"$required->name\" when an inner lock failed, so a retry can repeat what it has committed. "
				. 'Acquire all locks before you write. If the inner work is optional, you can instead catch its '
				. "exception inside the callback. The inner lock said: {$problem->getMessage()}"), 0, $problem);
		} finally {
			$dispatch->running = null;
		}
	}

	private function acquire(Dispatch $dispatch, Requirement $required, Envelope $envelope, float $wait): ?HeldLock
	{
		if ($required->fenceWrites && $this->writes === null) {
			throw new LogicException(
				'fenceWrites needs the redislock bundle, DoctrineBundle, '
					. 'and a connection in redislock.fence_connections.',
			);
		}
		if ($required->fenceWrites) {
			$this->readiness?->beforeLock($envelope);
		}
		// A middleware may dispatch a further message with the lock of its own.
		$lender = $dispatch->lenderOf($required->name);
		$held = $lender->held ?? $this->take($dispatch, $required, $envelope, $wait);
		if ($held === null) {
			return null;
		}
		$dispatch->held = $held;
		$dispatch->isBorrowed = $lender !== null;
		$this->checkpoints->add($held->lock);
		if ($required->fenceWrites) {
			$dispatch->claim ??= $lender->claim
				?? $this->writes->claim($required->name, $held->fence, ($this->client)());
			if ($lender === null) {
				$held->reacquisition->relyOn($this->writes->successorCheck($dispatch->claim));
			}
			$dispatch->scope = $dispatch->mayLockLate ? $this->writes->open($dispatch->claim) : null;
			$this->writes->refuseOldSnapshot($dispatch->claim, $envelope);
		}
		return $held;
	}

	private function take(Dispatch $dispatch, Requirement $required, Envelope $envelope, float $wait): ?HeldLock
	{
		$began = hrtime(true);
		$previous = $dispatch->takeFinished($required->name);
		$held = $this->takeMutex($required, $envelope, $previous, $wait);
		if ($held === null) {
			return null;
		}
		if ($required->keepForRetry && $envelope->last(ConsumedByWorkerStamp::class) !== null) {
			$held->keepFor = $envelope->getMessage();
		}
		$held->logContext = [
			'class' => $envelope->getMessage()::class,
			'lock' => Printable::text($required->name),
			'wait_ms' => round((hrtime(true) - $began) / 1e6, 1),
			'fence' => $held->fence,
		];
		if ($envelope->getMessage() instanceof Callback) {
			$held->logContext['callback'] = Printable::text($envelope->getMessage()->label);
		}
		$this->logger?->debug(
			$held->reword('Message {class}: lock "{lock}" acquired, waited {wait_ms} ms, fence {fence}.'),
			$held->logContext,
		);
		return $held;
	}

	/**
	 * Acquires the lock, or takes it over from an earlier attempt or an earlier message of the transaction.
	 *
	 * @param HeldLock|null $previous the same lock, of a finished handler whose work is not committed yet
	 */
	private function takeMutex(Requirement $required, Envelope $envelope, ?HeldLock $previous, float $wait): ?HeldLock
	{
		$client = ($this->client)();
		$this->releaser->retryFailedRelease($required->name);
		$name = LockName::fit($required->name);
		$renewFor = Capabilities::renews() ? $required->renewFor : 0.0;
		$message = $envelope->getMessage();
		$label = $message instanceof Callback ? $message->label : MessageLabel::of($envelope);
		$mutex = $client->lock($name, $required->ttl, renewFor: $renewFor, label: $label);
		$previous?->reacquisition->end();
		$token = $previous?->mutex->detach() ?? self::keptToken($client, $required, $envelope);
		$fence = ($token === null ? null : self::takeOver($client, $mutex, $token))
			?? Timeouts::retry($client)->acquire(static fn (float $rest) => $mutex->acquire($rest), $wait);
		if ($fence === null) {
			return null;
		}
		$renewal = Capabilities::renews() ? null : new CheckpointRenewal($mutex, $required->ttl, $required->renewFor);
		$checked = $this->checkpoints->automatic && $required->renewFor > 0.0;
		$lock = new MessageLock($required->name, $fence, $mutex, $renewal, $checked);
		$report = fn () => $this->logger?->warning(
			'Lock "{lock}" was lost, but nobody else had taken it. Its holder has acquired it again.',
			['lock' => Printable::text($required->name)],
		);
		$reacquisition = new Reacquisition($mutex, $client, $name, max($required->renewFor, $required->ttl), $report);
		$lock->useReacquisition($reacquisition);
		return new HeldLock($lock, $mutex, $required->ttl, $reacquisition, $client, $required->minHold);
	}

	private static function keptToken(LockProvider $client, Requirement $required, Envelope $envelope): ?string
	{
		$kept = $envelope->last(KeptLockStamp::class);
		$inspect = static fn (): array => $client->inspect(LockName::fit($required->name));
		return $kept?->isFor($required->name) && Timeouts::retry($client)->call($inspect)['fence'] === $kept->fence
			? $kept->token
			: null;
	}

	private static function takeOver(LockProvider $client, Mutex $mutex, #[\SensitiveParameter] string $token): ?int
	{
		$retry = Timeouts::retry($client);
		$fence = $retry->call(static fn (): ?int => $mutex->attach($token));
		return $fence !== null && $retry->call(static fn (): bool => $mutex->renew()) ? $fence : null;
	}

	private function withLock(Envelope $envelope, HeldLock $held): Envelope
	{
		$held->lock->useOnce($this->writes?->once);
		$others = $envelope->last(HandlerArgumentsStamp::class)?->getAdditionalArguments() ?? [];
		$acknowledge = $envelope->last(AckStamp::class);
		if ($acknowledge !== null) {
			$acknowledge = $this->dispatches->finishOnAck($held, $acknowledge);
			$envelope = $envelope->withoutAll(AckStamp::class)->with($acknowledge);
		}
		$arguments = new HandlerArgumentsStamp([$held->lock, ...$others]);
		return $envelope->withoutAll(HandlerArgumentsStamp::class)->with($arguments);
	}
}
