<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Events;
use Psr\Log\LoggerInterface;
use RedisLock\Common\Support\Printable;
use RedisLock\Symfony\Reload\Unflushed;
use Symfony\Component\Messenger\Event\WorkerMessageHandledEvent;
use Throwable;

/**
 * Logs an error if a worker discards the unflushed changes of a message that has called once(). Failing the message
 * would not help, because its retry repeats the work outside once(), and skips the callback.
 *
 * Doctrine clears its managers in a listener with the priority 0. The application's listeners may still flush before
 * that listener runs. So this class looks for changes before all those listeners, and only logs after them.
 *
 * This class cannot detect an unflushed change in an entity with a postLoad listener.
 *
 * @internal
 */
final class UnsavedChanges
{
	private string $id = '';

	/** @var array<int, EntityManagerInterface> the entity managers that once() has used during this message */
	private array $managers = [];

	/** @var array<string> */
	private array $changes = [];

	public function __construct(private readonly LoggerInterface $logger)
	{
	}

	/** @param iterable<EntityManagerInterface> $managers */
	public function watch(string $id, iterable $managers): void
	{
		$this->id = $id;
		foreach ($managers as $manager) {
			$this->managers[spl_object_id($manager)] = $manager;
		}
	}

	public function reset(): void
	{
		$this->managers = [];
		$this->changes = [];
	}

	public function beforeClear(): void
	{
		if ($this->managers === []) {
			return;
		}
		try {
			$this->changes = Unflushed::in($this->managers, onlyCertain: true);
		} catch (Throwable) {
			// Ignore the error, because an exception would stop the worker before it acknowledges the finished message.
			return;
		}
		foreach ($this->changes === [] ? [] : $this->managers as $manager) {
			$manager->getEventManager()->addEventListener(Events::postFlush, $this);
		}
	}

	public function postFlush(): void
	{
		$this->stopWatching();
	}

	public function afterClear(WorkerMessageHandledEvent $event): void
	{
		if ($this->changes === []) {
			$this->reset();
			return;
		}
		$context = Printable::context([
			'class' => $event->getEnvelope()->getMessage()::class,
			'id' => $this->id,
			'changes' => implode(', ', array_unique($this->changes)),
		]);
		$this->stopWatching();
		$this->logger->error(
			'Message {class} has called once() with the ID "{id}", but has ended without saving these changes: '
				. '{changes}. Make them inside the callback, or call flush() if they are safe to repeat.',
			$context,
		);
	}

	private function stopWatching(): void
	{
		foreach ($this->managers as $manager) {
			$manager->getEventManager()->removeEventListener(Events::postFlush, $this);
		}
		$this->reset();
	}
}
