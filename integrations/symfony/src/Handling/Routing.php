<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Closure;
use RedisLock\Symfony\Config\FailureTransports;
use RedisLock\Symfony\Config\Settings;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Symfony\Component\Messenger\Transport\Sender\SendersLocatorInterface;
use Symfony\Component\Messenger\Transport\Sync\SyncTransport;
use Throwable;

/**
 * Foresees what Messenger will do with a message: handle it here, send it to a queue, or delete it after a failure.
 *
 * @internal
 */
final class Routing
{
	/**
	 * Since Messenger 8.2, send_message forwards a message that has one of these stamps, which the scheduler or an
	 * outbox adds.
	 */
	private const FORWARDING_STAMPS = [
		'Symfony\Component\Messenger\Stamp\RedispatchStamp' => true,
		'Symfony\Component\Messenger\Stamp\OutboxStamp' => true,
	];

	/**
	 * @param SendersLocatorInterface|null $routing for a bus with a LockGate: says whether a message has a transport
	 * @param (Closure(): Settings)|null $transports their DSNs by name, which reveal a decorated sync:// transport
	 * @param (Closure(): FailureTransports)|null $failureTransports
	 */
	public function __construct(
		private readonly ?SendersLocatorInterface $routing = null,
		private readonly ?Closure $transports = null,
		private readonly ?Closure $failureTransports = null,
	) {
	}

	public function deletesFailedMessages(?string $queue): bool
	{
		return $queue !== null && $this->failureTransports?->__invoke()->isMissingFor($queue);
	}

	public function isHandlingCertain(Envelope $envelope): bool
	{
		// Expect forwarding only on a bus with a LockGate, because the gate locks the message if it is handled after
		// all.
		if ($this->routing !== null && array_intersect_key(self::FORWARDING_STAMPS, $envelope->all()) !== []) {
			return false;
		}
		return $envelope->last(ReceivedStamp::class) !== null;
	}

	public function isSynchronous(Envelope $envelope): bool
	{
		try {
			return $this->routing !== null && $this->areSynchronous([...$this->routing->getSenders($envelope)]);
		} catch (Throwable) {
			// Ignore the invalid route, because send_message reports it unless a middleware corrects the route.
			return false;
		}
	}

	/** @param array<object> $senders by the name of their transport */
	public function areSynchronous(array $senders): bool
	{
		foreach ($senders as $name => $sender) {
			$dsn = $sender instanceof SyncTransport ? 'sync://' : $this->transports?->__invoke()->get($name);
			if (is_string($dsn) && str_starts_with($dsn, 'sync://')) {
				return true;
			}
		}
		return $senders === [];
	}
}
