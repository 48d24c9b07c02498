<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Flush;

use Doctrine\ORM\EntityManagerInterface;
use RedisLock\Symfony\Reload\Unflushed;

/**
 * Questions about the values that a form or the validator has been given.
 *
 * @internal
 */
final class Entities
{
	/**
	 * @param array<EntityManagerInterface> $managers
	 * @return EntityManagerInterface|null the one that holds the value, or else the first that could. null: no entity
	 */
	public static function managerOf(array $managers, mixed $value): ?EntityManagerInterface
	{
		if (!is_object($value)) {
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
		return $manager->getUnitOfWork()->hasPendingInsertions()
			|| Unflushed::changesOfApplication([$manager], ifPersisted: true) !== [];
	}
}
