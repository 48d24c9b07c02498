<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use RedisLock\FailureException;
use RedisLock\LockProvider;
use RedisLock\MutexFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;

/**
 * Records and describes who holds the lock of a message.
 *
 * @internal
 */
final class Holder
{
	private const FINISHED = ', finished: minimum hold';
	private const SENDER = ' in its sender';

	public static function labelOf(Envelope $envelope): string
	{
		if (self::isMarked($envelope) && $envelope->last(ReceivedStamp::class) === null) {
			return get_debug_type($envelope->getMessage()) . self::SENDER;
		}
		$id = $envelope->last(TransportMessageIdStamp::class)?->getId();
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
	 * @param string $holder the result of find()
	 */
	public static function mayBe(Envelope $envelope, string $holder): bool
	{
		$isAtWork = !str_ends_with($holder, self::FINISHED . ')');
		// The holder is unknown if it has released the lock since.
		$mayBeSender = $holder === 'unknown' || ($isAtWork && str_contains($holder, self::SENDER . ' ('));
		// A retry has a new id. A transport that redelivers by itself keeps the id, and adds no stamp.
		return $envelope->last(RedeliveryStamp::class) !== null
			|| ($mayBeSender && self::isMarked($envelope))
			|| ($envelope->last(TransportMessageIdStamp::class) !== null
				&& str_starts_with($holder, self::labelOf($envelope) . ' (')
				&& $isAtWork);
	}

	/** For a log line, which is not worth failing a message for. */
	public static function find(MutexFactory $client, string $name): string
	{
		try {
			$lock = $client instanceof LockProvider ? $client->inspect($name, details: true) : [];
		} catch (FailureException) {
			return 'unknown';
		}
		$holder = $lock['holders'][0] ?? $lock;
		$details = $holder['details'] ?? null;
		return $details === null ? 'unknown' : ltrim(sprintf(
			'%s (pid %d on %s, since %s%s)',
			$details['label'],
			$details['pid'],
			$details['host'],
			gmdate('Y-m-d\TH:i:s\Z', (int) $details['since']),
			$holder['minHold'] ?? false ? self::FINISHED : '',
		));
	}

	private static function isMarked(Envelope $envelope): bool
	{
		return $envelope->last(ContentionStamp::class)?->count === 0;
	}
}
