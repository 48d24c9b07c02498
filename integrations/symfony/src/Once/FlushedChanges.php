<?php
declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Event\OnFlushEventArgs;
use Doctrine\ORM\Events;

/**
 * Names what a flush saves. A listener or a mapping can cause a change that the application's code does not show.
 *
 * @internal
 */
final class FlushedChanges
{
	/** @var array<class-string, array<string, string>> the changed fields of each class, or "new" or "removed" */
	private array $changes = [];

	/** @param array<EntityManagerInterface> $managers */
	public function recordDuring(array $managers, Closure $flush): void
	{
		try {
			foreach ($managers as $manager) {
				$manager->getEventManager()->addEventListener(Events::onFlush, $this);
			}
			$flush();
		} finally {
			foreach ($managers as $manager) {
				$manager->getEventManager()->removeEventListener(Events::onFlush, $this);
			}
		}
	}

	public function onFlush(OnFlushEventArgs $event): void
	{
		$manager = $event->getObjectManager();
		$unit = $manager->getUnitOfWork();
		foreach ($unit->getScheduledEntityInsertions() as $entity) {
			$this->add($manager, $entity, ['new']);
		}
		foreach ($unit->getScheduledEntityUpdates() as $entity) {
			$this->add($manager, $entity, array_keys($unit->getEntityChangeSet($entity)));
		}
		foreach ($unit->getScheduledEntityDeletions() as $entity) {
			$this->add($manager, $entity, ['removed']);
		}
		foreach ([...$unit->getScheduledCollectionUpdates(), ...$unit->getScheduledCollectionDeletions()] as $members) {
			$owner = $members->getOwner();
			if ($owner !== null) {
				// The mapping is an array in ORM 2.
				$this->add($manager, $owner, [((array) $members->getMapping())['fieldName']]);
			}
		}
	}

	/** Returns a text such as "App\Entity\Customer (credit, name)". It has no values or IDs, which may be secret. */
	public function describe(): string
	{
		$descriptions = [];
		foreach ($this->changes as $class => $changes) {
			$descriptions[] = "$class (" . implode(', ', $changes) . ')';
		}
		return implode(', ', $descriptions);
	}

	/** @param list<string> $changes */
	private function add(EntityManagerInterface $manager, object $entity, array $changes): void
	{
		// Ask for the name, because the entity may be a proxy.
		$class = $manager->getClassMetadata($entity::class)->name;
		foreach ($changes as $change) {
			$this->changes[$class][$change] = $change;
		}
	}
}
