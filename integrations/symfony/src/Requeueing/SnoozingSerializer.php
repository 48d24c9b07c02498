<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;

/**
 * Names the lock of a snoozed message in a header. A header is used instead of a stamp because SQL can match it
 * whatever the body's format, workers without this class ignore it, and a retry does not inherit it. The application's
 * serializer does not see the header.
 *
 * @internal
 */
final class SnoozingSerializer implements SerializerInterface
{
	/** Replaces the tag when the message is woken. */
	public const WOKEN = 'woken';

	/** Stands in for the tag until the worker that has snoozed the message has finished with it. */
	public const PENDING = 'redislock-pending';

	public const HEADER = 'X-Redislock-Parked';

	public function __construct(private readonly SerializerInterface $inner)
	{
	}

	/** Returns the header's value for a lock. The value needs no escaping in JSON or LIKE. */
	public static function tag(string $lock): string
	{
		return substr(hash('sha256', "parked:$lock"), 0, 32);
	}

	/** @return array{body: string, headers?: array<string, string>} */
	public function encode(Envelope $envelope): array
	{
		$snoozed = $envelope->last(SnoozedStamp::class);
		if ($snoozed === null && $envelope->last(WokenStamp::class) === null) {
			return $this->inner->encode($envelope);
		}
		$encoded = $this->inner->encode($envelope->withoutAll(SnoozedStamp::class)->withoutAll(WokenStamp::class));
		if ($snoozed !== null) {
			$encoded['headers'][self::HEADER] = $snoozed->isPending ? self::PENDING : self::tag($snoozed->lock);
		}
		return $encoded;
	}

	/** @param array{body: string, headers?: array<string, string>} $encodedEnvelope */
	public function decode(array $encodedEnvelope): Envelope
	{
		$value = $encodedEnvelope['headers'][self::HEADER] ?? null;
		if ($value !== null) {
			unset($encodedEnvelope['headers'][self::HEADER]);
		}
		$envelope = $this->inner->decode($encodedEnvelope);
		return $value === self::WOKEN ? $envelope->with(new WokenStamp()) : $envelope;
	}
}
