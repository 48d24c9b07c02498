<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Psr\Container\ContainerInterface;
use RedisLock\Common\Support\Holder;
use RedisLock\Symfony\Messenger\RequeuedStamp;
use Symfony\Component\Messenger\Bridge\Doctrine\Transport\DoctrineReceivedStamp;
use Symfony\Component\Messenger\Bridge\Doctrine\Transport\DoctrineTransport;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\AckStamp;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Transport\Sender\SendersLocatorInterface;
use Throwable;

/**
 * Deals with a message whose lock is held by its own earlier delivery. The message must never be discarded, because the
 * holder may be dead, or may be another queue's message with the same ID.
 *
 * A second delivery that is left to the first does not count towards the setting "limit". A doctrine:// message then
 * stays in its table until the first worker acknowledges it, or until redeliver_timeout has passed again. Its
 * RequeuedStamp gives that timeout as the delay.
 *
 * Transports other than doctrine:// and redis:// get a copy. If that copy outlasts the timeout too, each worker that
 * receives it waits for the lock and runs it, but makes no further copy.
 *
 * A message with the wait option repeats without end if it is delivered again while it waits for another holder. The
 * warning that it "was delivered again" needs an ID that lasts between deliveries. Some versions of the SQS transport
 * only give such an ID to a requeued message. For a message that is routed to several transports, only doctrine://
 * gives that warning.
 *
 * On doctrine:// with --keepalive, a message can wait for an extra redeliver_timeout if its lock is held by a message
 * with the same class and ID from another table.
 *
 * @internal
 */
final class Redelivery
{
	/** @param ContainerInterface $senders the transports, by name */
	public function __construct(
		private readonly ContainerInterface $senders,
		private readonly ?SendersLocatorInterface $routing = null,
	) {
	}

	/**
	 * Whether the holder is an earlier delivery of this message. In doubt it returns false, because the holder may be
	 * another queue's message with the same ID.
	 */
	public function meetsItself(Envelope $envelope, ?Holder $holder): bool
	{
		if ($holder === null || !MessageLabel::matches($envelope, $holder->label)) {
			return false;
		}
		$timeout = $this->doctrineTimeout($envelope);
		if ($timeout !== null) {
			// Check the holder's age, because IDs repeat between tables, but no row is redelivered before its timeout.
			// The margin allows for clocks that differ.
			return time() - $holder->since >= 0.9 * $timeout - 1;
		}
		try {
			// Trust the ID only if the message is routed to at most one transport. Two Redis streams give a message the
			// same ID if it reaches both in the same millisecond.
			return count([...$this->routing?->getSenders($envelope) ?? []]) <= 1;
		} catch (Throwable) {
			// Ignore an invalid route, because a worker can handle the message without one.
			return false;
		}
	}

	/** Whether a worker has received the message from a transport on which leaveToHolder() works. */
	public function canLeave(Envelope $envelope): bool
	{
		return $envelope->last(AckStamp::class) !== null && $envelope->last(ReceivedStamp::class) !== null
			&& $this->doctrineTimeout($envelope) > 0;
	}

	/**
	 * Leaves a Doctrine row in its table, until the holder acknowledges it or the next timeout delivers it again. A
	 * requeued copy would outlive that acknowledgement, and then be copied again.
	 *
	 * @return Envelope|null null: the transport does not allow this, so the message must be requeued
	 */
	public function leaveToHolder(Envelope $envelope, string $lock): ?Envelope
	{
		$timeout = $this->doctrineTimeout($envelope) ?? 0;
		$worker = $envelope->last(AckStamp::class);
		if ($timeout <= 0 || $worker === null) {
			return null;
		}
		$envelope = $envelope->with(new RequeuedStamp($lock, 1000 * $timeout));
		// Acknowledge an ID that no row has, because the worker acknowledges each message only once. Do it now, because
		// a middleware may discard the envelope that we return.
		$worker->ack($envelope->with(new DoctrineReceivedStamp('0')));
		return $envelope;
	}

	/**
	 * No method of the transport reveals its redeliver_timeout, so this reads a private property.
	 *
	 * @return int|null in seconds. null: it is another kind of transport, or a decorator hides it
	 */
	private function doctrineTimeout(Envelope $envelope): ?int
	{
		$name = $envelope->all(ReceivedStamp::class)[0]->getTransportName();
		$properties = $this->senders->has($name) ? get_mangled_object_vars($this->senders->get($name)) : [];
		$connection = $properties["\0" . DoctrineTransport::class . "\0connection"] ?? null;
		return $connection === null ? null : (int) $connection->getConfiguration()['redeliver_timeout'];
	}
}
