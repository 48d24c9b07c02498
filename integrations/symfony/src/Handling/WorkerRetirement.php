<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Handling;

use Psr\Log\LoggerInterface;
use RedisLock\Common\Support\Printable;
use Symfony\Component\EventDispatcher\EventSubscriberInterface;
use Symfony\Component\Messenger\Event\AbstractWorkerMessageEvent;
use Symfony\Component\Messenger\Event\WorkerMessageFailedEvent;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Symfony\Component\Messenger\Event\WorkerMessageReceivedEvent;
use Symfony\Component\Messenger\Event\WorkerStartedEvent;
use Symfony\Component\Messenger\Event\WorkerStoppedEvent;
use Symfony\Component\Messenger\Worker;
use WeakMap;

/**
 * Stops the worker after an interrupted handler, because any library in its process may be in a broken state.
 *
 * @internal
 */
final class WorkerRetirement implements EventSubscriberInterface
{
	private ?Worker $worker = null;
	private bool $retired = false;

	/** @var WeakMap<object, true> messages that are received and not yet acknowledged */
	private WeakMap $pending;

	public function __construct(private readonly ?LoggerInterface $logger = null)
	{
		$this->pending = new WeakMap();
	}

	public static function getSubscribedEvents(): array
	{
		return [
			WorkerStartedEvent::class => 'onStarted',
			WorkerStoppedEvent::class => 'onStopped',
			WorkerMessageReceivedEvent::class => ['onReceived', -4096],
			WorkerMessageHandledEvent::class => ['onAcknowledged', 4096],
			WorkerMessageFailedEvent::class => ['onAcknowledged', 4096],
		];
	}

	/** Not while a batch is pending: a stopping worker would still handle it. */
	public function isPossible(): bool
	{
		return PHP_SAPI === 'cli' && $this->worker !== null && count($this->pending) <= 1;
	}

	/** The worker records the failure of the current message first. */
	public function retire(string $lock): void
	{
		$this->retired = true;
		$this->worker?->stop();
		$this->logger?->error('The worker exits: a handler lost lock "{lock}" and had to be interrupted.', [
			'lock' => Printable::text($lock),
		]);
	}

	public function onStarted(WorkerStartedEvent $event): void
	{
		$this->worker = $event->getWorker();
		// messenger:failed:retry starts a new worker for each message.
		if ($this->retired) {
			$this->worker->stop();
		}
	}

	public function onStopped(): void
	{
		$this->worker = null;
	}

	public function onReceived(WorkerMessageReceivedEvent $event): void
	{
		if ($event->shouldHandle()) {
			$this->pending[$event->getEnvelope()->getMessage()] = true;
		}
	}

	public function onAcknowledged(AbstractWorkerMessageEvent $event): void
	{
		unset($this->pending[$event->getEnvelope()->getMessage()]);
	}
}
