<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Flush;

use Doctrine\Common\Collections\ArrayCollection;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\PersistentCollection;
use RedisLock\Symfony\Reload\TouchedEntities;
use RedisLock\Symfony\Reload\Unflushed;
use Throwable;
use WeakMap;

/**
 * Questions about the values that a form or the validator has been given.
 *
 * @internal
 */
final class Entities
{
	/** Each row of an import may refer to a list of all the others, so only the start of a list is searched. */
	private const MAX_PARTS = 100;

	/**
	 * @param array<EntityManagerInterface> $managers
	 * @return EntityManagerInterface|null the one that holds the value, or else the first that could. null: no entity
	 */
	public static function managerOf(array $managers, mixed $value): ?EntityManagerInterface
	{
		if (!is_object($value) || $value instanceof PersistentCollection) {
			return null;
		}
		foreach ($managers as $manager) {
			if ($manager->contains($value)) {
				return $manager;
			}
		}
		// Doctrine takes every anonymous class for an entity, and then refuses to describe it.
		foreach (str_contains($value::class, '@anonymous') ? [] : $managers as $manager) {
			if (!$manager->getMetadataFactory()->isTransient($value::class)) {
				return $manager;
			}
		}
		return null;
	}

	/**
	 * @param array<EntityManagerInterface> $managers
	 * @param int $depth how many arrays or other objects it looks through. A data object may also hold a service
	 * @return list<object> the value if it is an entity, and otherwise the entities that it holds
	 */
	public static function in(array $managers, mixed $value, int $depth = 3): array
	{
		if (is_object($value) && self::managerOf($managers, $value) !== null) {
			return [$value];
		}
		// Unwrap a collection, so that it is not loaded.
		$value = $value instanceof PersistentCollection ? $value->unwrap() : $value;
		$parts = match (true) {
			$value instanceof ArrayCollection => $value->toArray(),
			is_object($value) => get_mangled_object_vars($value),
			default => is_array($value) ? $value : [],
		};
		$inPart = static fn (mixed $part): array => self::in($managers, $part, $depth - 1);
		$parts = array_values(array_slice($parts, 0, $depth === 0 ? 0 : self::MAX_PARTS));
		return array_merge(...array_map($inPart, $parts));
	}

	/**
	 * @param array<EntityManagerInterface> $managers
	 * @return list<object> those behind its to-one associations
	 */
	public static function referencedBy(array $managers, object $entity): array
	{
		$entities = [];
		foreach (get_mangled_object_vars($entity) as $value) {
			if (is_object($value) && self::managerOf($managers, $value) !== null) {
				$entities[] = $value;
			}
		}
		return $entities;
	}

	/** @return array<string, mixed> by name, whatever their visibility. It loads no proxy */
	public static function properties(object $object): array
	{
		$properties = [];
		foreach (get_mangled_object_vars($object) as $key => $value) {
			$properties[substr((string) strrchr("\0$key", "\0"), 1)] = $value;
		}
		return $properties;
	}

	public static function isChanged(EntityManagerInterface $manager, object $entity): bool
	{
		return $manager->getUnitOfWork()->isScheduledForInsert($entity)
			|| ($manager->contains($entity) && Unflushed::loadedValues($manager, $entity, ifPersisted: true) !== []);
	}

	/** This compares every loaded entity. */
	public static function isAnyChanged(EntityManagerInterface $manager): bool
	{
		return Unflushed::isAnyScheduled($manager) || self::findChanged($manager) !== null;
	}

	/**
	 * Returns the first loaded entity that the application has changed. This compares all of them.
	 *
	 * @param WeakMap<object, string> $decoded the state in which earlier searches have found an entity only decoded,
	 *        which spares its postLoad listeners another call
	 */
	public static function findChanged(EntityManagerInterface $manager, WeakMap $decoded = new WeakMap()): ?object
	{
		foreach (TouchedEntities::in($manager) as $entity) {
			$state = self::differences($manager, $entity);
			if ($state !== null && $state === ($decoded[$entity] ?? null)) {
				continue;
			}
			if (self::isChanged($manager, $entity)) {
				return $entity;
			}
			if ($state !== null) {
				$decoded[$entity] = $state;
			}
		}
		return null;
	}

	/** @return string|null the columns that differ from the original data, with both values. null: none, or unknown */
	private static function differences(EntityManagerInterface $manager, object $entity): ?string
	{
		$class = $manager->getClassMetadata($entity::class);
		$original = $manager->getUnitOfWork()->getOriginalEntityData($entity);
		$pairs = [];
		foreach (Unflushed::fieldsOf($manager, $entity, ifPersisted: true) as $field) {
			if (!isset($class->fieldMappings[$field])) {
				return null;
			}
			$pairs[$field] = [$original[$field], $class->getFieldValue($entity, $field)];
		}
		try {
			return $pairs === [] ? null : serialize($pairs);
		} catch (Throwable) {
			return null;
		}
	}

	/** @return array<int, object> those of the identity map, and the new ones */
	public static function byObjectId(EntityManagerInterface $manager): array
	{
		$unit = $manager->getUnitOfWork();
		$entities = $unit->getScheduledEntityInsertions();
		foreach ($unit->getIdentityMap() as $ofClass) {
			$entities += array_combine(array_map(spl_object_id(...), $ofClass), $ofClass);
		}
		return $entities;
	}

	/**
	 * Searches the smaller of the two, because an import may keep thousands of entities that it has not persisted, or
	 * has cleared from the manager.
	 *
	 * @template T
	 * @param WeakMap<object, T> $entities
	 * @return list<object> those that the manager holds
	 */
	public static function heldBy(EntityManagerInterface $manager, WeakMap $entities): array
	{
		$unit = $manager->getUnitOfWork();
		$candidates = [];
		if (count($entities) > $unit->size() + count($unit->getScheduledEntityInsertions())) {
			$candidates = array_filter(self::byObjectId($manager), $entities->offsetExists(...));
		} else {
			foreach ($entities as $entity => $_) {
				$candidates[] = $entity;
			}
		}
		return array_values(array_filter($candidates, $manager->contains(...)));
	}
}
