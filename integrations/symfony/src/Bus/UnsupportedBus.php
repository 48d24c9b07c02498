<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Bus;

use LogicException;
use RedisLock\Symfony\Requirements\Requirements;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\MessageBusInterface;

/**
 * Decorates a bus that the bundle could not give its middleware, so that no message runs without its lock.
 *
 * @internal
 */
final class UnsupportedBus implements MessageBusInterface
{
	public function __construct(private readonly MessageBusInterface $bus, private readonly Requirements $requirements)
	{
	}

	public function dispatch(object $message, array $stamps = []): Envelope
	{
		$envelope = Envelope::wrap($message, $stamps);
		if ($this->requirements->of($envelope) !== null) {
			throw new LogicException($envelope->getMessage()::class . ' needs a lock, but redislock/symfony cannot add '
				. 'its middleware to this bus. Configure the bus in framework.messenger.buses. If it is already there, '
				. 'this version of Symfony needs a newer redislock/symfony.');
		}
		return $this->bus->dispatch($message, $stamps);
	}
}
