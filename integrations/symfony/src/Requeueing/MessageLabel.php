<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use RedisLock\Common\Support\Holder;
use RedisLock\Symfony\Messenger\ContentionStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;

/**
 * Names a message in the holder details of its lock, and recognizes it there.
 *
 * @internal
 */
final class MessageLabel
{
	/** Older versions of these transports add no TransportMessageIdStamp, but their own stamp has a lasting ID. */
	private const REDIS_STAMP = 'Symfony\Component\Messenger\Bridge\Redis\Transport\RedisReceivedStamp';
	private const BEANSTALKD_STAMP = 'Symfony\Component\Messenger\Bridge\Beanstalkd\Transport\BeanstalkdReceivedStamp';

	private const SENDER = ' in its sender';

	public static function of(Envelope $envelope): string
	{
		if (self::isMarked($envelope) && $envelope->last(ReceivedStamp::class) === null) {
			return get_debug_type($envelope->getMessage()) . self::SENDER;
		}
		$id = self::id($envelope);
		return get_debug_type($envelope->getMessage()) . (is_scalar($id) ? " $id" : '');
	}

	/**
	 * For a message with dropIfHeld whose sender takes the lock. If a middleware queues it, the worker must not drop
	 * it because of a sender's lock. Workers of every release can read this stamp.
	 */
	public static function mark(Envelope $envelope): Envelope
	{
		return $envelope->last(ContentionStamp::class) === null ? $envelope->with(new ContentionStamp(0)) : $envelope;
	}

	public static function unmark(Envelope $envelope): Envelope
	{
		return self::isMarked($envelope) ? $envelope->withoutAll(ContentionStamp::class) : $envelope;
	}

	/**
	 * Whether a sender may have the lock, or an earlier delivery of this message whose worker did not release it.
	 *
	 * @param Holder|null $holder null: it is unknown, for example because it has released the lock since
	 */
	public static function mayBe(Envelope $envelope, ?Holder $holder): bool
	{
		$labelAtWork = $holder === null || $holder->isFinished ? '' : $holder->label;
		$mayBeSender = $holder === null || str_ends_with($labelAtWork, self::SENDER);
		// A retry has a new id. A transport that redelivers by itself keeps the id, and adds no stamp.
		return $envelope->last(RedeliveryStamp::class) !== null
			|| RequeueCount::Contention->of($envelope) > 0
			|| ($mayBeSender && self::isMarked($envelope))
			|| self::matches($envelope, $labelAtWork);
	}

	/** Whether the label names a message with this class and ID. Another queue may have the same ID. */
	public static function matches(Envelope $envelope, string $label): bool
	{
		return self::id($envelope) !== null && $label === self::of($envelope);
	}

	/** Lets the deliveries of a requeued copy recognize each other, even if their transport has no lasting IDs. */
	public static function identify(Envelope $copy, Envelope $original): Envelope
	{
		$hasId = self::transportId($original) !== null;
		return $hasId ? $copy : RequeueCount::CopyId->set($copy, random_int(1, 2 ** 31 - 1));
	}

	private static function id(Envelope $envelope): mixed
	{
		return self::transportId($envelope) ?? (RequeueCount::CopyId->of($envelope) ?: null);
	}

	private static function transportId(Envelope $envelope): mixed
	{
		$stamp = $envelope->last(TransportMessageIdStamp::class)
			?? $envelope->all()[self::REDIS_STAMP][0] ?? $envelope->all()[self::BEANSTALKD_STAMP][0] ?? null;
		// @phpstan-ignore method.notFound (the bridges are not installed)
		return $stamp?->getId();
	}

	private static function isMarked(Envelope $envelope): bool
	{
		return $envelope->last(ContentionStamp::class)?->count === 0;
	}
}
