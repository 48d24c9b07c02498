<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\PersistentCollection;

/**
 * What one submitted form or one validation is about. It only looks at the objects that it is shown and at the entities
 * that those refer to, so its cost does not depend on what else is loaded.
 *
 * @internal
 */
final class Edit
{
	/** @var array<int, EntityEdit> by object id, as are the next two */
	public array $entities = [];

	/** @var array<int, object> the objects that are no stored entities */
	public array $new = [];

	/** @var array<int, list<string>> the properties that the form has a field for */
	public array $submitted = [];

	/** The data of the form as a whole, if that is a stored entity. */
	private ?object $root = null;

	/** Whether it was valid, and has replaced what earlier forms wrote. */
	public bool $isAccepted = false;

	/** @var array<array<int, object>> what each manager was going to insert before the form's submission */
	private array $persisted = [];

	/** @param iterable<EntityManagerInterface> $managers */
	public function __construct(private readonly iterable $managers)
	{
	}

	/**
	 * Returns all unflushed changes of these entities.
	 *
	 * @param iterable<EntityManagerInterface> $managers
	 * @param array<object> $entities
	 */
	public static function sinceLoad(iterable $managers, array $entities): self
	{
		$edit = new self($managers);
		foreach ($entities as $entity) {
			$edit->add($entity, sinceLoad: true);
		}
		$edit->finish();
		$edit->addMovedMembers();
		return $edit;
	}

	/** Call it after finish(). A member that a collection has gained or lost may store the link itself. */
	public function addMovedMembers(): void
	{
		foreach ($this->entities as $one) {
			foreach (array_diff_key($one->movedMembers(), $this->entities) as $id => $member) {
				if (NewEntities::isStored($one->manager, $member)) {
					$this->entities[$id] = new EntityEdit($one->manager, $member, sinceLoad: true);
					$this->entities[$id]->finish();
				}
			}
		}
	}

	public function setRoot(mixed $data): void
	{
		$this->root = is_object($data) && $this->managerOf($data) !== null ? $data : null;
	}

	/** @return array<object> the stored entities that it has changed, and its root */
	public function subjects(): array
	{
		return array_filter([...array_column($this->entities, 'entity'), $this->root]);
	}

	public function isManaged(): bool
	{
		return array_filter($this->entities, static fn (EntityEdit $one): bool => $one->isManaged()) !== [];
	}

	/** Whether any of its values has not been replaced, refreshed or flushed since. */
	public function isUnsaved(): bool
	{
		return array_filter($this->entities, static fn (EntityEdit $one): bool => $one->isUnsaved()) !== [];
	}

	/** A new entity that the application has persisted by now stays its own, unless the form has fields for it. */
	public function sparePersisted(): void
	{
		foreach ($this->managers as $manager) {
			$this->persisted[] = $manager->getUnitOfWork()->getScheduledEntityInsertions();
		}
	}

	/** Call it before a form writes to this data. */
	public function watch(mixed $data): void
	{
		$data = $data instanceof PersistentCollection ? $data->unwrap() : $data;
		$data = $data instanceof Collection ? $data->toArray() : $data;
		$objects = array_filter(is_array($data) ? $data : [$data], is_object(...));
		foreach ($objects as $object) {
			if ($this->add($object, sinceLoad: false)) {
				$this->watchNeighbours($object);
			}
		}
	}

	/** @return bool whether the object is new to this edit */
	public function add(object $object, bool $sinceLoad): bool
	{
		$id = spl_object_id($object);
		if (isset($this->entities[$id]) || isset($this->new[$id])) {
			return false;
		}
		$manager = $this->managerOf($object);
		if ($manager === null) {
			$this->new[$id] = $object;
		} else {
			$this->entities[$id] = new EntityEdit($manager, $object, $sinceLoad);
		}
		return true;
	}

	/** @return array<int, list<string>> the changes of each stored entity that has any, by object id */
	public function finish(): array
	{
		$changes = array_filter(array_map(static fn (EntityEdit $one): array => $one->finish(), $this->entities));
		$this->entities = array_intersect_key($this->entities, $changes);
		$spared = array_diff_key($this->new, array_diff_key($this->new, ...$this->persisted), $this->submitted);
		$this->new = array_diff_key($this->new, $spared);
		$this->persisted = [];
		return $changes;
	}

	/** A property path or a setter may write to them. */
	private function watchNeighbours(object $object): void
	{
		foreach (get_mangled_object_vars($object) as $value) {
			if (is_object($value) && $this->managerOf($value) !== null) {
				$this->watch($value);
			}
		}
	}

	private function managerOf(object $object): ?EntityManagerInterface
	{
		foreach ($this->managers as $manager) {
			if (NewEntities::isStored($manager, $object)) {
				return $manager;
			}
		}
		return null;
	}
}
