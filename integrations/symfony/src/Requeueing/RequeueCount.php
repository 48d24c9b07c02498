<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use RedisLock\Symfony\Messenger\ContentionStamp;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ErrorDetailsStamp;

/**
 * Stores how often a message was requeued for each cause, as the code of one of Messenger's own stamps. A worker
 * without the bundle would delete a message that has a stamp of ours. The causes' values are stored data.
 *
 * @internal
 */
enum RequeueCount: string
{
	case Contention = 'RedisLock\Symfony\Messenger\LockHeldElsewhereException';
	case Failure = 'RedisLock\FailureException';

	/** It has met its own earlier delivery. */
	case OwnDelivery = 'Symfony\Component\Messenger\Exception\RejectRedeliveredMessageException';

	/** This is no count, but a random ID for a copy whose transport gives it none. */
	case CopyId = 'Symfony\Component\Messenger\Stamp\TransportMessageIdStamp';

	private const TEXT = 'Requeued before its handler ran.';

	public function of(Envelope $envelope): int
	{
		// Messages of 1.9.3 count in a ContentionStamp. Without that count, dropIfHeld would drop a requeued one.
		$count = $this === self::Contention ? $envelope->last(ContentionStamp::class)->count ?? 0 : 0;
		foreach (array_filter($envelope->all(ErrorDetailsStamp::class), $this->isIn(...)) as $stamp) {
			$count += (int) $stamp->getExceptionCode();
		}
		return $count;
	}

	public function set(Envelope $envelope, int $count): Envelope
	{
		$errors = array_filter($envelope->all(ErrorDetailsStamp::class), fn ($stamp): bool => !$this->isIn($stamp));
		if ($this === self::Contention) {
			$envelope = $envelope->withoutAll(ContentionStamp::class);
		}
		// Put the count first, because Messenger's commands show the last of these stamps as the message's error.
		return $envelope->withoutAll(ErrorDetailsStamp::class)
			->with(new ErrorDetailsStamp($this->value, $count, self::TEXT), ...$errors);
	}

	private function isIn(ErrorDetailsStamp $stamp): bool
	{
		return $stamp->getExceptionClass() === $this->value && $stamp->getExceptionMessage() === self::TEXT;
	}
}
