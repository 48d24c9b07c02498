<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Doctor;

use Psr\Log\LoggerInterface;
use RedisLock\Symfony\Config\ConfigReports;
use RedisLock\Symfony\Config\Wiring;
use RedisLock\Symfony\Messenger\LockedMessage;
use RedisLock\Symfony\Messenger\LockStamp;
use RedisLock\Symfony\Requirements\Attributes;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;

/**
 * Warns if a message asks for a lock, but the application has no lock middleware. This check runs in the worker,
 * because the container cannot know about stamps or subclasses of messages.
 *
 * @internal
 */
final class UnlockedMessageListener
{
	public function __construct(private readonly Wiring $wiring, private readonly LoggerInterface $logger)
	{
	}

	public function onMessage(WorkerMessageReceivedEvent $event): void
	{
		$message = $event->getEnvelope()->getMessage();
		$isLocked = $event->getEnvelope()->last(LockStamp::class) !== null || $message instanceof LockedMessage
			|| Attributes::of($message::class) !== [];
		if ($isLocked && !$this->wiring->locksMessages) {
			ConfigReports::unlocked($message::class)->log($this->logger->warning(...));
		}
	}
}
