<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use Psr\Log\LoggerInterface;
use RedisLock\Common\Support\Holder;
use RedisLock\Common\Support\Printable;
use RedisLock\LockProvider;
use RedisLock\Symfony\Locks\LockName;
use RedisLock\Symfony\Messenger\RequeuedStamp;
use RedisLock\Symfony\Requeueing\MessageLabel;
use RedisLock\Symfony\Requeueing\Redelivery;
use RedisLock\Symfony\Requeueing\Requeue;
use RedisLock\Symfony\Requeueing\RequeueCount;
use RedisLock\Symfony\Requeueing\ScheduledRun;
use RedisLock\Symfony\Requeueing\UnsendableException;
use RedisLock\Symfony\Requirements\Requirement;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\DeduplicateStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Throwable;

/**
 * Decides about a message that did not get its lock: it is dropped, fails, is requeued, is left to its holder, or
 * stays with its worker.
 *
 * @internal
 */
final class Admission
{
	/**
	 * @param Closure(): LockProvider $client
	 * @param (Closure(): LockFactory)|null $deduplication the factory of Symfony's deduplicate_middleware
	 */
	public function __construct(
		private readonly Closure $client,
		private readonly Requeue $requeue,
		private readonly Redelivery $redelivery,
		private readonly ?LoggerInterface $logger,
		private readonly ?Closure $deduplication = null,
	) {
	}

	/** @throws UnsendableException */
	public function resolve(
		Dispatch $dispatch,
		Requirement $required,
		Envelope $envelope,
		bool $isBehindMiddleware,
	): Envelope {
		$isList = count($required->names) > 1;
		$required = $required->only($dispatch->busyLock());
		$holder = Holder::find(($this->client)(), LockName::fit($required->name));
		$context = self::context($required, $envelope, $holder);
		// Only requeue a worker's message, because sync:// would handle the copy at once, in an endless recursion.
		$canRequeue = $envelope->last(ReceivedStamp::class) !== null
			&& $envelope->last(ConsumedByWorkerStamp::class) !== null;
		if ($required->dropIfHeld && !($canRequeue && MessageLabel::mayBe($envelope, $holder))) {
			$this->logger?->info(
				'Message {class}: lock "{lock}" is already held, so the message was dropped. Holder: {holder}.',
				$context,
			);
			return MessageLabel::unmark($envelope);
		}
		if ($this->isScheduledRun($envelope) && !$dispatch->isRunningUnder($required->name)) {
			throw new UnsendableException('The Scheduler has no queue.');
		}
		if (!$canRequeue) {
			$this->logger?->info(
				'Message {class}: lock "{lock}" is held, and the message cannot be requeued. Holder: {holder}.',
				$context,
			);
			[$owner, $remedy] = $dispatch->isRunningUnder($required->name)
				? ['the handler that dispatched this message', 'Route it to a queue, or give it another lock']
				: ['another owner', 'Raise its wait option, catch this exception, or route the message to a queue'];
			$why = "the message cannot be requeued because it is being handled synchronously. $remedy";
			throw $dispatch->explainBusyLock($why, $owner);
		}
		$left = $this->leaveToHolder($required, $envelope, $holder);
		if ($left !== null) {
			return $left;
		}
		$copy = self::limitCopies($dispatch, $envelope, $holder);
		[$delay, $count] = $this->requeue->send($copy, $required->name, $isBehindMiddleware, $isList);
		$this->logger?->info(
			'Message {class}: lock "{lock}" is already held. The message was requeued with a delay of {delay_ms} ms '
				. '(requeue {count}). Holder: {holder}.',
			$context + ['delay_ms' => $delay, 'count' => $count],
		);
		return $envelope->with(new RequeuedStamp($required->name, $delay));
	}

	/** @return ScheduledRun|null null: the message is not a scheduled run, or it never waits for its lock */
	public function beginScheduledRun(Requirement $required, Envelope $envelope): ?ScheduledRun
	{
		return $this->isScheduledRun($envelope) && !$required->dropIfHeld
			? ScheduledRun::begin(($this->client)(), $required, $envelope)
			: null;
	}

	/**
	 * Keeps a message from doctrine:// from waiting for a lock that its own earlier delivery holds. The message would
	 * run a second time after that wait.
	 *
	 * @return Envelope|null null: the message may wait
	 */
	public function beforeWait(Requirement $required, Envelope $envelope): ?Envelope
	{
		if ($required->wait <= 0.0 || !$this->redelivery->canLeave($envelope)) {
			return null;
		}
		$holder = Holder::find(($this->client)(), LockName::fit($required->name));
		return $this->leaveToHolder($required, $envelope, $holder);
	}

	/**
	 * Requeues a message whose handler has not run because Redis or the configuration has failed, so that it uses no
	 * retry. A message that cannot be requeued fails with the cause.
	 *
	 * @throws UnsendableException
	 */
	public function postpone(Envelope $envelope, string $lock, Throwable $cause): Envelope
	{
		if (!$this->requeue->isPossible($envelope)) {
			throw $cause;
		}
		$this->logger?->error(
			'Message {class} cannot be handled under its lock now, so it is requeued: {problem}',
			Printable::context(
				['class' => $envelope->getMessage()::class, 'problem' => $cause->getMessage(), 'exception' => $cause],
			),
		);
		[$delay] = $this->requeue->send($envelope, null, isBehindMiddleware: false);
		return $envelope->with(new RequeuedStamp($lock, $delay));
	}

	/**
	 * Releases the deduplication lock of a synchronous message that has not run. Otherwise, Symfony would drop the
	 * sender's next attempt as a duplicate.
	 */
	public function allowDuplicates(Envelope $envelope): void
	{
		$stamp = $envelope->last(DeduplicateStamp::class);
		if ($stamp !== null && $this->deduplication !== null && !$envelope->last(ConsumedByWorkerStamp::class)) {
			($this->deduplication)()->createLockFromKey($stamp->getKey())->release();
		}
	}

	/**
	 * Allows only one requeued copy of a message whose own earlier delivery holds the lock. That copy frees this worker
	 * if the holder was killed. If the holder is just slow, each copy would be copied again, so the first copy waits
	 * for the lock instead.
	 *
	 * @throws UnsendableException
	 */
	private static function limitCopies(Dispatch $dispatch, Envelope $envelope, ?Holder $holder): Envelope
	{
		$meetsItself = MessageLabel::matches($envelope, $holder->label ?? '');
		if ($dispatch->mustStay() || ($meetsItself && RequeueCount::OwnDelivery->of($envelope) > 0)) {
			$dispatch->forbidCopies();
			throw new UnsendableException('It is already the copy of a message that was delivered again.');
		}
		return $meetsItself ? RequeueCount::OwnDelivery->set($envelope, 1) : $envelope;
	}

	/** Whether the Scheduler's own worker handles the message, and has not passed it to a queue. */
	public function isScheduledRun(Envelope $envelope): bool
	{
		return ScheduledRun::isScheduled($envelope) && !$this->requeue->isPossible($envelope);
	}

	private function leaveToHolder(Requirement $required, Envelope $envelope, ?Holder $holder): ?Envelope
	{
		if (!$this->redelivery->meetsItself($envelope, $holder)) {
			return null;
		}
		$this->logger?->warning(
			'Message {class} was delivered again while its earlier delivery holds lock "{lock}". If that worker '
				. 'was killed, the message runs at its first delivery after the lock expires. Otherwise, it may '
				. 'run repeatedly: make the redelivery timeout of the transport (redeliver_timeout) longer than '
				. 'the handler takes. Holder: {holder}.',
			self::context($required, $envelope, $holder),
		);
		return $this->redelivery->leaveToHolder($envelope, $required->name);
	}

	/** @return array<string, mixed> */
	private static function context(Requirement $required, Envelope $envelope, ?Holder $holder): array
	{
		return Printable::context([
			'class' => $envelope->getMessage()::class,
			'lock' => $required->name,
			'holder' => (string) ($holder ?? 'unknown'),
		]);
	}
}
