<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Messenger;

use RedisLock\Symfony\Messenger\Requeueing\ParkingSerializer;
use Symfony\Component\Messenger\Transport\Serialization\SerializerInterface;
use Symfony\Component\Messenger\Transport\TransportFactoryInterface;
use Symfony\Component\Messenger\Transport\TransportInterface;

/**
 * Makes the workers of doctrine:// on PostgreSQL look for delayed messages once a second, as on every other database.
 * Symfony's default there is once a minute: a message that waits for its lock would wait so long, and a lock that is kept
 * for a retry would expire before the retry. The application's own check_delayed_interval wins.
 *
 * With messenger.wake, it also lets the transport tag parked messages.
 *
 * @internal
 * @implements TransportFactoryInterface<TransportInterface>
 */
final class DoctrineTransportFactory implements TransportFactoryInterface
{
	private const MILLISECONDS = 1000;

	/** @param TransportFactoryInterface<TransportInterface> $inner */
	public function __construct(private readonly TransportFactoryInterface $inner, private readonly bool $wake = false)
	{
	}

	/** @param array<string, mixed> $options */
	public function createTransport(#[\SensitiveParameter] string $dsn, array $options, SerializerInterface $serializer): TransportInterface
	{
		$serializer = $this->wake ? new ParkingSerializer($serializer) : $serializer;
		return $this->inner->createTransport($dsn, $options + ['check_delayed_interval' => self::MILLISECONDS], $serializer);
	}

	/** @param array<string, mixed> $options */
	public function supports(#[\SensitiveParameter] string $dsn, array $options): bool
	{
		return $this->inner->supports($dsn, $options);
	}
}
