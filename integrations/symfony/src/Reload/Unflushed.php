<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use BackedEnum;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Event\ListenersInvoker;
use Doctrine\ORM\Events;
use Doctrine\ORM\Mapping\ClassMetadata;
use Doctrine\ORM\PersistentCollection;
use Stringable;
use TypeError;

/**
 * Finds what a flush would save. Unlike computeChangeSets(), it calls no listener and changes nothing.
 *
 * @internal
 */
final class Unflushed
{
	/**
	 * @param iterable<EntityManagerInterface> $managers
	 * @param bool $onlyCertain leaves out the fields of a class with a postLoad listener, which may have decoded them
	 * @return array<string, string> a description of each change, under a key for its object and field. It has no
	 *         values or IDs, which may be secret
	 */
	public static function in(iterable $managers, bool $onlyCertain = false): array
	{
		$changes = [];
		foreach ($managers as $manager) {
			$unit = $manager->getUnitOfWork();
			$scheduled = [
				'new' => $unit->getScheduledEntityInsertions(),
				'removed' => $unit->getScheduledEntityDeletions(),
			];
			foreach ($scheduled as $kind => $entities) {
				foreach ($entities as $id => $entity) {
					$changes["$kind $id"] = "a $kind " . $manager->getClassMetadata($entity::class)->name;
				}
			}
			foreach (array_keys($unit->getScheduledCollectionDeletions()) as $id) {
				$changes["cleared $id"] = 'a cleared collection';
			}
			foreach ($unit->getIdentityMap() as $root => $entities) {
				foreach ($manager->getClassMetadata($root)->isReadOnly ? [] : $entities as $entity) {
					foreach (self::fieldsOf($manager, $entity) as $field) {
						$class = $manager->getClassMetadata($entity::class);
						if (!$onlyCertain || !self::hasLoadListener($manager, $class)) {
							$changes[spl_object_id($entity) . " $field"] = "$class->name::\$$field";
						}
					}
				}
			}
		}
		return $changes;
	}

	/** @return list<string> */
	public static function fieldsOf(EntityManagerInterface $manager, object $entity): array
	{
		$unit = $manager->getUnitOfWork();
		$class = $manager->getClassMetadata($entity::class);
		$isTracked = !$class->isChangeTrackingDeferredExplicit() || $unit->isScheduledForDirtyCheck($entity);
		if (!$isTracked || $unit->isReadOnly($entity)) {
			return [];
		}
		$fields = [];
		foreach (self::originalData($manager, $entity) as $field => $loaded) {
			// The original data also has the join columns.
			if (!isset($class->fieldMappings[$field]) && !isset($class->associationMappings[$field])) {
				continue;
			}
			$current = $class->getFieldValue($entity, $field);
			$isChanged = $current === $loaded
				? $current instanceof PersistentCollection && $current->isDirty()
				: self::isAssigned($class, $field, $loaded, $current);
			if ($isChanged) {
				$fields[] = $field;
			}
		}
		return $fields;
	}

	/**
	 * Returns Doctrine's original data with the entity's collections. Doctrine drops those when a listener changes the
	 * entity during a flush, for example to set a timestamp.
	 *
	 * @return array<string, mixed>
	 */
	public static function originalData(EntityManagerInterface $manager, object $entity): array
	{
		$class = $manager->getClassMetadata($entity::class);
		$original = $manager->getUnitOfWork()->getOriginalEntityData($entity);
		// A proxy that is not loaded yet has no data.
		foreach ($original === [] ? [] : array_diff_key($class->associationMappings, $original) as $field => $_) {
			$items = $class->isCollectionValuedAssociation($field) ? $class->getFieldValue($entity, $field) : null;
			if ($items instanceof PersistentCollection && $items->getOwner() === $entity) {
				$original[$field] = $items;
			}
		}
		return $original;
	}

	/**
	 * Whether a typed property has only converted the loaded value, such as a DECIMAL to a float.
	 *
	 * @param ClassMetadata<object> $class
	 */
	public static function isConverted(ClassMetadata $class, string $field, mixed $loaded, mixed $current): bool
	{
		$isConvertible = is_scalar($loaded) || $loaded instanceof Stringable;
		if (!$isConvertible || !is_scalar($current) || gettype($current) === gettype($loaded)) {
			return false;
		}
		// Repeat the assignment, because a loose comparison would also hide a real change, such as from "007" to 7.
		$blank = $class->newInstance();
		try {
			$class->setFieldValue($blank, $field, $loaded);
		} catch (TypeError) {
			// The property never had this value. A listener has put it into the original data.
			return false;
		}
		return $class->getFieldValue($blank, $field) === $current;
	}

	/**
	 * Whether the application has caused a difference, and not Doctrine or PHP.
	 *
	 * @param ClassMetadata<object> $class
	 */
	private static function isAssigned(ClassMetadata $class, string $field, mixed $loaded, mixed $current): bool
	{
		// A flush reads versions and generated columns into the entity, and leaves the original data behind.
		$mapping = (array) ($class->fieldMappings[$field] ?? []);
		return $field !== $class->versionField && empty($mapping['notUpdatable'])
			&& self::withoutEnums($current) !== self::withoutEnums($loaded)
			&& !self::isConverted($class, $field, $loaded, $current);
	}

	/** @param ClassMetadata<object> $class */
	private static function hasLoadListener(EntityManagerInterface $manager, ClassMetadata $class): bool
	{
		$systems = (new ListenersInvoker($manager))->getSubscribedSystems($class, Events::postLoad);
		return $systems !== ListenersInvoker::INVOKE_NONE;
	}

	private static function withoutEnums(mixed $value): mixed
	{
		if (is_array($value)) {
			return array_map(self::withoutEnums(...), $value);
		}
		return $value instanceof BackedEnum ? $value->value : $value;
	}
}
