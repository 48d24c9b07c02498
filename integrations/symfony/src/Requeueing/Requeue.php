<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Psr\Container\ContainerInterface;
use RedisLock\Symfony\Messenger\LockHeldElsewhereException;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Exception\HandlerFailedException;
use Symfony\Component\Messenger\Exception\RecoverableMessageHandlingException;
use Symfony\Component\Messenger\Exception\TransportException;
use Symfony\Component\Messenger\Exception\UnrecoverableMessageHandlingException;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\ConsumedByWorkerStamp;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\SentToFailureTransportStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Stamp\TrustStamp;
use Symfony\Component\Messenger\Transport\Receiver\QueueReceiverInterface;
use Throwable;

/**
 * Returns a message to its queue as Messenger's retry does, but without counting an attempt.
 *
 * The envelope keeps the stamps of its transport and has a RedeliveryStamp. AMQP needs both to reach the one queue that
 * the message came from: otherwise its exchange discards the message, or copies it to every queue.
 *
 * If a transport refuses the copy, Messenger's retry sends it again. If that fails too, the worker exits without
 * acknowledging the original. A transport without delays delivers the copy again immediately.
 *
 * @internal
 */
final class Requeue
{
	/** @param ContainerInterface $senders the transports, by name */
	public function __construct(
		private readonly ContainerInterface $senders,
		private readonly Backoff $backoff,
		private readonly ?int $limit,
		private readonly ?Waker $waker = null,
	) {
	}

	/**
	 * Whether a worker has received the message from a transport that can also send. The Scheduler's transport cannot
	 * send.
	 */
	public function isPossible(Envelope $envelope): bool
	{
		return $envelope->last(ConsumedByWorkerStamp::class) !== null
			&& $this->senders->has($this->destination($envelope)[0]);
	}

	/**
	 * @param string|null $lock the busy lock. null: something has failed, which does not count towards the limit
	 * @param bool $isBehindMiddleware a middleware of the application has yet to finish with the message
	 * @param bool $isList the message needs further locks, so it may have to wait for each in turn
	 * @return array{int, int} the delay in milliseconds, and how often the message has been requeued
	 * @throws UnsendableException
	 */
	public function send(Envelope $envelope, ?string $lock, bool $isBehindMiddleware, bool $isList = false): array
	{
		$counter = $lock === null ? RequeueCount::Failure : RequeueCount::Contention;
		$count = $counter->of($envelope);
		if ($lock !== null && $envelope->last(WokenStamp::class) !== null) {
			// Do not count the requeue of a message that was woken in vain, so that its delay does not grow and it gets
			// no closer to the limit.
			$count = max(0, $count - 1);
		}
		$hasFailed = $envelope->last(SentToFailureTransportStamp::class) !== null;
		if ($lock !== null && $this->limit !== null && $count >= $this->limit) {
			if (!$hasFailed) {
				$cause = LockHeldElsewhereException::withName($lock, 'the message will not be retried, because it was '
					. "requeued $count times, which is all that the setting redislock.messenger.limit allows");
				throw new UnrecoverableMessageHandlingException($cause->getMessage(), 0, $cause);
			}
			// Restart the count, because Messenger discards a message that fails for good in the failure transport.
			$count = 0;
		}
		[$transport, $again] = $this->destination($envelope);
		if (!$this->senders->has($transport)) {
			throw new UnsendableException("The transport \"$transport\" has no sender.");
		}
		foreach ([ReceivedStamp::class, ConsumedByWorkerStamp::class, AckStamp::class, DelayStamp::class] as $class) {
			$again = $again->withoutAll($class);
		}
		// Mark the copy as untrusted, because Messenger 8.2 trusts and signs a message that has neither a TrustStamp
		// nor a ReceivedStamp.
		if (class_exists(TrustStamp::class) && !isset($again->all()[TrustStamp::class])) {
			$again = $again->with(TrustStamp::untrusted());
		}
		// Keep only the last id, because each delivery adds one, and a broker limits the size of a message.
		$id = array_slice($again->all(TransportMessageIdStamp::class), -1);
		$again = $again->withoutAll(TransportMessageIdStamp::class)->with(...$id);
		$again = MessageLabel::identify($again, $envelope);
		if ($again->last(RedeliveryStamp::class) === null) {
			$again = $again->with(new RedeliveryStamp(0));
		}
		// Give a message with a list the shortest delay at its first requeue, so that it is woken before its rivals. A
		// release wakes the message whose delay ends first.
		$delay = $isList && $count === 0 ? $this->backoff->shortestDelay() : $this->backoff->delay($count);
		// Always set a delay. Without one, AMQP publishes to the exchange, with the queue's name as the routing key.
		$delay = max(1, $delay);
		$again = $counter->set($again, $count + 1)->with(new DelayStamp($delay));
		if ($lock !== null) {
			$again = $this->waker?->snooze($again, $lock, $transport, isPending: $isBehindMiddleware) ?? $again;
		}
		$sent = $this->sendCopy($envelope, $again, $transport);
		if ($lock !== null && $isBehindMiddleware) {
			$this->waker?->notePending($sent, $lock, $transport);
		}
		return [$delay, $count + 1];
	}

	private function sendCopy(Envelope $original, Envelope $copy, string $transport): Envelope
	{
		$sender = $this->senders->get($transport);
		try {
			if (ConsumerGroups::areSeveral($sender)) {
				throw new UnsendableException('Every consumer group of its stream would receive the copy.');
			}
			return $sender->send(Sqs::adapt($copy, $sender));
		} catch (TransportException $failure) {
			// Throw a recoverable exception, which Messenger retries even if no retry is left. If the transport refuses
			// Messenger's copy too, the worker exits without an acknowledgement. The RedeliveryStamp takes back the
			// attempt that Messenger will count.
			$retries = new RedeliveryStamp(RedeliveryStamp::getRetryCountFromEnvelope($original) - 1);
			$recoverable = new RecoverableMessageHandlingException($failure->getMessage(), 0, $failure);
			throw new HandlerFailedException($original->with($retries), [$recoverable]);
		} catch (Throwable $failure) {
			throw new UnsendableException($failure->getMessage(), 0, $failure);
		}
	}

	/** @return array{string, Envelope} a transport's name, and the envelope for it */
	private function destination(Envelope $envelope): array
	{
		$received = $envelope->all(ReceivedStamp::class);
		$transport = (string) array_pop($received)?->getTransportName();
		$origin = $envelope->last(SentToFailureTransportStamp::class)?->getOriginalReceiverName();
		// Use the last ReceivedStamp unless the message comes from the failure transport. Messenger then adds a second
		// ReceivedStamp, which names the original transport.
		if ($origin !== $transport) {
			return [$transport, $envelope];
		}
		// Return the message to the failure transport if its original transport has several queues, because a failed
		// message no longer names its queue.
		if ($received !== [] && !$this->hasOneQueue($origin)) {
			return [end($received)->getTransportName(), $envelope];
		}
		// Remove the SentToFailureTransportStamp, or the failure transport would not accept the message a second time.
		return [$origin, $envelope->withoutAll(SentToFailureTransportStamp::class)];
	}

	private function hasOneQueue(string $transport): bool
	{
		return $this->senders->has($transport) && !$this->senders->get($transport) instanceof QueueReceiverInterface;
	}
}
