<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Doctrine\Common\Collections\Collection;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\PersistentCollection;
use Doctrine\ORM\UnitOfWork;
use WeakMap;

/**
 * Keeps a flush from inserting rejected entities, whether they were passed to persist() or a cascade leads to them.
 *
 * @internal
 */
final class NewEntities
{
	/** @var array<int, object> those that are withheld because they refer to a rejected one, by object id */
	private array $dependents = [];

	private readonly UnitOfWork $unit;

	/** @param WeakMap<object, true> $rejected any objects. Only those that are no stored entities count */
	public function __construct(private readonly EntityManagerInterface $manager, private readonly WeakMap $rejected)
	{
		$this->unit = $manager->getUnitOfWork();
	}

	public static function isStored(EntityManagerInterface $manager, object $object): bool
	{
		$unit = $manager->getUnitOfWork();
		return $unit->getEntityState($object, UnitOfWork::STATE_NEW) !== UnitOfWork::STATE_NEW
			&& !$unit->isScheduledForInsert($object);
	}

	public function withhold(Withheld $withheld): void
	{
		do {
			$count = count($this->dependents);
			foreach ($this->unit->getScheduledEntityInsertions() as $id => $entity) {
				if ($this->isRejected($entity) || $this->rejectedIn($entity) !== []) {
					$this->dependents[$id] = $entity;
					$this->unschedule($entity, $withheld);
				}
			}
		} while (count($this->dependents) > $count);
		foreach ($this->holders() as $entity) {
			$this->unlink($entity, $withheld);
		}
	}

	/** @return array<string, object> the stored entities that refer to rejected ones, by the object ids of them all */
	public function holders(): array
	{
		$holders = [];
		foreach ($this->unit->getIdentityMap() as $root => $entities) {
			foreach ($this->manager->getClassMetadata($root)->isReadOnly ? [] : $entities as $entity) {
				// A proxy that is not loaded yet has no data.
				$found = $this->unit->getOriginalEntityData($entity) === [] ? [] : $this->rejectedIn($entity);
				if ($found !== []) {
					$ids = array_map(spl_object_id(...), array_merge([$entity], ...array_values($found)));
					$holders[implode(' ', $ids)] = $entity;
				}
			}
		}
		return $holders;
	}

	private function unschedule(object $entity, Withheld $withheld): void
	{
		// Unlike remove() and persist(), these calls neither cascade nor run a listener again.
		$this->unit->scheduleForDelete($entity);
		$withheld->add(function () use ($entity): void {
			if (!$this->unit->isScheduledForInsert($entity) && !self::isStored($this->manager, $entity)) {
				Withheld::setEntry($this->unit, 'entityStates', $entity, UnitOfWork::STATE_MANAGED);
				$this->unit->scheduleForInsert($entity);
			}
		});
		$withheld->names['a new ' . $this->manager->getClassMetadata($entity::class)->name] = true;
	}

	private function unlink(object $entity, Withheld $withheld): void
	{
		$class = $this->manager->getClassMetadata($entity::class);
		$original = $this->unit->getOriginalEntityData($entity);
		foreach ($this->rejectedIn($entity) as $field => $members) {
			$value = $class->getFieldValue($entity, $field);
			if ($value instanceof PersistentCollection) {
				CollectionEdit::adding($this->manager, $value, $members)->withhold($withheld);
				$withheld->names["$class->name::\$$field"] = true;
			} elseif ($value !== ($original[$field] ?? null)) {
				$withheld->setField($this->manager, $entity, $field, $original[$field] ?? null);
			}
		}
	}

	/** @return array<string, array<object>> the rejected entities that each association refers to */
	private function rejectedIn(object $entity): array
	{
		$class = $this->manager->getClassMetadata($entity::class);
		$found = [];
		foreach ($class->getAssociationNames() as $field) {
			$value = $class->getFieldValue($entity, $field);
			$value = $value instanceof PersistentCollection ? $value->unwrap() : $value;
			$members = $value instanceof Collection ? $value->toArray() : $value;
			$found[$field] = array_filter(is_array($members) ? $members : [$members], $this->isRejected(...));
		}
		return array_filter($found);
	}

	private function isRejected(mixed $value): bool
	{
		return is_object($value) && (isset($this->rejected[$value]) || isset($this->dependents[spl_object_id($value)]))
			&& !self::isStored($this->manager, $value);
	}
}
