<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;

/**
 * Keeps the Amazon SQS transport from discarding a requeued message. The transport can silently discard one in two
 * ways.
 *
 * On SQS with delete_on_rejection: true, a requeued message's receive count starts again.
 *
 * @internal
 */
final class Sqs
{
	private const BRIDGE = 'Symfony\Component\Messenger\Bridge\AmazonSqs\Transport\\';

	public static function adapt(Envelope $envelope, object $transport): Envelope
	{
		$stamps = $envelope->all();
		// If the transport's mode cannot be found, remove the stamp anyway. Restarting the count of retries is better
		// than losing the message.
		if (self::skipsRetries($transport) ?? isset($stamps[self::BRIDGE . 'AmazonSqsReceivedStamp'])) {
			$envelope = $envelope->withoutAll(RedeliveryStamp::class);
		}
		// Set a new deduplication id, because a FIFO queue discards a message whose id it has already seen. Without an
		// id, the queue compares the content.
		foreach (array_slice($stamps[self::BRIDGE . 'AmazonSqsFifoStamp'] ?? [], -1) as $fifo) {
			// @phpstan-ignore method.notFound (the bridge is not installed)
			$envelope = $envelope->with(new $fifo($fifo->getMessageGroupId(), bin2hex(random_bytes(16))));
		}
		return $envelope;
	}

	/**
	 * Whether the transport's send() skips envelopes with a RedeliveryStamp, as it does with an explicit
	 * delete_on_rejection: true. No method reveals that mode, so this reads a private property.
	 *
	 * @return bool|null null: the transport is not an SQS transport, and does not wrap one
	 */
	private static function skipsRetries(object $transport): ?bool
	{
		$class = self::BRIDGE . 'AmazonSqsTransport';
		$found = Decorated::propertiesOf($class, $transport);
		return $found === [] ? null : in_array(false, array_column($found, "\0$class\0handleRetries"), true);
	}
}
