<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Flush;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Event\OnClearEventArgs;
use Doctrine\ORM\Event\PostFlushEventArgs;
use Doctrine\ORM\Events;
use Doctrine\ORM\UnitOfWork;

/**
 * Follows the changes that an outer callback had not flushed when an inner run() failed. If that callback then resets
 * the entity manager and goes on, only half of its work would be saved.
 *
 * @internal
 */
final class OuterChanges
{
	private const EVENTS = [Events::onClear, Events::postFlush];

	private readonly UnitOfWork $unit;

	/** null: neither saved nor lost yet */
	private ?bool $areSaved = null;

	public function __construct(private readonly EntityManagerInterface $manager)
	{
		$this->unit = $manager->getUnitOfWork();
		$manager->getEventManager()->addEventListener(self::EVENTS, $this);
	}

	public function onClear(OnClearEventArgs $event): void
	{
		if ($event->getObjectManager()->getUnitOfWork() === $this->unit) {
			$this->areSaved ??= false;
		}
	}

	public function postFlush(PostFlushEventArgs $event): void
	{
		if ($event->getObjectManager()->getUnitOfWork() === $this->unit) {
			$this->areSaved ??= true;
		}
	}

	/** @return bool whether the changes are lost */
	public function end(): bool
	{
		$this->manager->getEventManager()->removeEventListener(self::EVENTS, $this);
		return !($this->areSaved ?? $this->manager->getUnitOfWork() === $this->unit);
	}
}
