<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Messenger\Requeueing;

use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\RedeliveryStamp;
use Symfony\Component\Messenger\Transport\Sender\SenderInterface;

/**
 * Keeps the Amazon SQS transport from discarding a requeued message. It has two ways to do that without an error.
 *
 * @internal
 */
final class Sqs
{
	private const BRIDGE = 'Symfony\Component\Messenger\Bridge\AmazonSqs\Transport\\';

	/** How many decorators may wrap a transport. */
	private const DEPTH = 4;

	public static function adapt(Envelope $envelope, object $transport): Envelope
	{
		$stamps = $envelope->all();
		// If the transport is hidden, it is better to restart the count of retries than to lose the message.
		if (self::skipsRetries($transport, self::DEPTH) ?? isset($stamps[self::BRIDGE . 'AmazonSqsReceivedStamp'])) {
			$envelope = $envelope->withoutAll(RedeliveryStamp::class);
		}
		// A FIFO queue discards a message whose deduplication id it has seen. Without one, it compares the content.
		foreach (array_slice($stamps[self::BRIDGE . 'AmazonSqsFifoStamp'] ?? [], -1) as $fifo) {
			// @phpstan-ignore method.notFound (the bridge is not installed)
			$envelope = $envelope->with(new $fifo($fifo->getMessageGroupId(), bin2hex(random_bytes(16))));
		}
		return $envelope;
	}

	/**
	 * With an explicit delete_on_rejection: true, send() skips each envelope that has a RedeliveryStamp. No method
	 * tells the mode.
	 *
	 * @return bool|null null: it is no SQS transport, and none was found inside it
	 */
	private static function skipsRetries(object $transport, int $depth): ?bool
	{
		$properties = get_mangled_object_vars($transport);
		$class = self::BRIDGE . 'AmazonSqsTransport';
		if (is_a($transport, $class)) {
			return ($properties["\0$class\0handleRetries"] ?? true) === false;
		}
		$found = null;
		foreach ($properties as $inner) {
			if ($depth > 0 && $inner instanceof SenderInterface) {
				$found = $found ?: self::skipsRetries($inner, $depth - 1) ?? $found;
			}
		}
		return $found;
	}
}
