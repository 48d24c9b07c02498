<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Requeueing;

use Closure;
use RedisLock\Common\Support\Capabilities;
use RedisLock\LockProvider;
use RedisLock\Mutex;
use RedisLock\Symfony\Config\ClientFactory;
use RedisLock\Symfony\Requirements\Requirement;
use RedisLock\Symfony\Requirements\Requirements;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\AbstractWorkerMessageEvent;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Stamp\ReceivedStamp;
use Throwable;

/**
 * Lets only one worker at a time have a locked message's entry of a Redis stream. A second worker receives that entry
 * too if they share a consumer name, or after the redelivery timeout. The second worker must not requeue the entry,
 * because the copy would be copied again. It must not acknowledge the entry either, because the first worker may still
 * be killed.
 *
 * The second worker therefore stays idle until the message is finished.
 *
 * On redis://, other workers only leave a locked message alone if its lock is not named by a middleware, and while the
 * lock's Redis is up. With the polyfill, they leave the message alone for the sum of wait, ttl and 10 seconds. The
 * worker that replaces a killed worker stays idle for that long.
 *
 * @internal
 */
final class StreamEntries implements EventSubscriberInterface
{
	public const STAMP = 'Symfony\Component\Messenger\Bridge\Redis\Transport\RedisReceivedStamp';

	/** The TTL of a reservation, in seconds. After a worker is killed, the next worker stays idle for that long. */
	private const TTL = 10.0;

	private const PAUSE_MICROSECONDS = 500_000;

	/** @var array<string, Mutex> by transport and ID, until the entry is settled. A batch can have several */
	private array $reserved = [];

	/** @param Closure(): LockProvider $client */
	public function __construct(private readonly Closure $client, private readonly Requirements $requirements)
	{
	}

	public static function getSubscribedEvents(): array
	{
		return [
			// Come last, because another listener may add a LockStamp, or skip the message.
			WorkerMessageReceivedEvent::class => ['onReceived', -4096],
			WorkerMessageHandledEvent::class => ['onSettled', -4096],
			WorkerMessageFailedEvent::class => ['onSettled', -4096],
		];
	}

	public function onReceived(WorkerMessageReceivedEvent $event): void
	{
		$entry = self::entry($event);
		if ($entry === null || !$event->shouldHandle() || isset($this->reserved[$entry])) {
			return;
		}
		try {
			$envelope = $event->getEnvelope()->with(new ReceivedStamp($event->getReceiverName()));
			$required = $this->requirements->of($envelope);
			if ($required === null || $this->reserve($entry, $required)) {
				return;
			}
		} catch (Throwable) {
			// Ignore the exception, because it would end every worker that receives this entry. The middleware gets the
			// same exception, and handles it.
			return;
		}
		$event->shouldHandle(false);
		// Pause, because the transport returns the same entry at once.
		usleep(self::PAUSE_MICROSECONDS);
	}

	/**
	 * Lets the reservation expire instead of releasing it, because another worker may read the entry just before its
	 * acknowledgement.
	 */
	public function onSettled(AbstractWorkerMessageEvent $event): void
	{
		$entry = (string) self::entry($event);
		$reservation = $this->reserved[$entry] ?? null;
		unset($this->reserved[$entry]);
		if ($reservation?->isHeld()) {
			$reservation->detach();
		}
	}

	private function reserve(string $entry, Requirement $required): bool
	{
		$name = 'redislock:entry:' . hash('xxh128', "$entry $required->name");
		$client = ClientFactory::withoutFences(($this->client)());
		$wait = $required->wait * count($required->names);
		$longest = $wait + max($required->ttl, $required->renewFor);
		$reservation = Capabilities::renews()
			? $client->lock($name, self::TTL, renewFor: min(self::TTL + $longest, \RedisLock::MAX_TTL))
			: $client->lock($name, min(self::TTL + $wait + $required->ttl, \RedisLock::MAX_TTL));
		if ($reservation->acquire() === null) {
			return false;
		}
		$this->reserved[$entry] = $reservation;
		return true;
	}

	private static function entry(AbstractWorkerMessageEvent $event): ?string
	{
		$stamp = $event->getEnvelope()->all()[self::STAMP][0] ?? null;
		// @phpstan-ignore method.notFound (the bridge is not installed)
		return $stamp === null ? null : "{$event->getReceiverName()} {$stamp->getId()}";
	}
}
