<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Symfony\Component\Messenger\Bridge\Doctrine\EventListener\PostgreSqlNotifyOnIdleListener;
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

	/** Symfony's default for get_notify_timeout since Messenger 8.1, in milliseconds. */
	private const NOTIFY_TIMEOUT = 60_000;

	/**
	 * @param TransportFactoryInterface<TransportInterface> $inner
	 * @param bool|null $waitsWhenIdle Messenger is 8.1 or later. Null looks for its class, which is slow if it is missing
	 */
	public function __construct(
		private readonly TransportFactoryInterface $inner,
		private readonly bool $wake = false,
		private readonly ?bool $waitsWhenIdle = null,
	) {
	}

	/** @param array<string, mixed> $options */
	public function createTransport(#[\SensitiveParameter] string $dsn, array $options, SerializerInterface $serializer): TransportInterface
	{
		$serializer = $this->wake ? new SnoozingSerializer($serializer) : $serializer;
		$options += ['check_delayed_interval' => self::MILLISECONDS];
		return $this->inner->createTransport($dsn, $options + $this->notifyTimeout($dsn, $options), $serializer);
	}

	/** @param array<string, mixed> $options */
	public function supports(#[\SensitiveParameter] string $dsn, array $options): bool
	{
		return $this->inner->supports($dsn, $options);
	}

	/**
	 * Since Messenger 8.1, an idle worker ignores check_delayed_interval and waits for up to get_notify_timeout. It then
	 * overlooks a message that became due just before the wait, so that option gets the same interval. Earlier versions
	 * wait inside the transport, where the option would block the worker's other transports.
	 *
	 * @param array<string, mixed> $options
	 * @return array{get_notify_timeout?: int}
	 */
	private function notifyTimeout(#[\SensitiveParameter] string $dsn, array $options): array
	{
		if (!($this->waitsWhenIdle ?? class_exists(PostgreSqlNotifyOnIdleListener::class))) {
			return [];
		}
		parse_str((string) parse_url($dsn, PHP_URL_QUERY), $query);
		$interval = (int) ($query + $options)['check_delayed_interval'];
		return $interval > 0 && $interval < self::NOTIFY_TIMEOUT ? ['get_notify_timeout' => $interval] : [];
	}
}
