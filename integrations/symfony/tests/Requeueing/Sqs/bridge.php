<?php

/**
 * Stands in for symfony/amazon-sqs-messenger 7.4 and its broker. It has the bridge's names, and its rules for a message
 * that is sent again.
 */

declare(strict_types=1);

namespace Symfony\Component\Messenger\Bridge\AmazonSqs\Transport;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\NonSendableStampInterface;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Stamp\TransportMessageIdStamp;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;
use Symfony\Component\Messenger\Transport\TransportInterface;

final class AmazonSqsReceivedStamp implements NonSendableStampInterface
{
	public function __construct(public readonly int $id)
	{
	}
}

final class AmazonSqsFifoStamp implements NonSendableStampInterface
{
	public function __construct(public readonly ?string $group, public readonly ?string $deduplication)
	{
	}

	public function getMessageGroupId(): ?string
	{
		return $this->group;
	}
}

class AmazonSqsTransport implements TransportInterface
{
	/** @var array<int, array> encoded, by id */
	public array $queue = [];

	/** @var array<string, ?string> the group of each deduplication id */
	public array $groups = [];

	/** @param bool $handleRetries false with an explicit delete_on_rejection: true */
	public function __construct(private readonly bool $handleRetries)
	{
	}

	public function send(Envelope $envelope): Envelope
	{
		if ($this->handleRetries || $envelope->last(RedeliveryStamp::class) === null) {
			$this->store($envelope);
		}
		return $envelope;
	}

	public function store(Envelope $envelope): void
	{
		$fifo = $envelope->last(AmazonSqsFifoStamp::class);
		if ($fifo !== null) {
			if (array_key_exists($fifo->deduplication, $this->groups)) {
				return;
			}
			$this->groups[$fifo->deduplication] = $fifo->group;
		}
		$this->queue[] = (new PhpSerializer())->encode($envelope);
	}

	public function get(int $fetchSize = 1): iterable
	{
		foreach ($this->queue as $id => $encoded) {
			$stamps = [new AmazonSqsReceivedStamp($id), new TransportMessageIdStamp($id)];
			return [(new PhpSerializer())->decode($encoded)->with(...$stamps)];
		}
		return [];
	}

	public function ack(Envelope $envelope): void
	{
		unset($this->queue[$envelope->last(AmazonSqsReceivedStamp::class)->id]);
	}

	public function reject(Envelope $envelope): void
	{
		if ($this->handleRetries) {
			$this->ack($envelope);
		}
	}
}
