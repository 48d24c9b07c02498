<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Mapping\ClassMetadata;
use Doctrine\ORM\PersistentCollection;

/**
 * Finds the loaded entities that may have changed. Most have not, and casting one to an array shows that much faster
 * than Doctrine's reflection does.
 *
 * @internal
 */
final class TouchedEntities
{
	/** @return list<object> those with a dirty collection, or with a field that differs from the original data */
	public static function in(EntityManagerInterface $manager): array
	{
		$unit = $manager->getUnitOfWork();
		$touched = [];
		$keys = [];
		foreach ($unit->getIdentityMap() as $root => $entities) {
			foreach ($manager->getClassMetadata($root)->isReadOnly ? [] : $entities as $entity) {
				$original = $unit->getOriginalEntityData($entity);
				// A proxy that is not loaded yet has no data.
				if ($original === []) {
					continue;
				}
				$properties = (array) $entity;
				$keys[$entity::class] ??= self::keys($manager->getClassMetadata($entity::class), $properties);
				foreach ($keys[$entity::class] as $field => $key) {
					$value = \array_key_exists($key, $properties)
						? $properties[$key]
						: $manager->getClassMetadata($entity::class)->getFieldValue($entity, $field);
					$differs = \array_key_exists($field, $original) && $value !== $original[$field];
					if ($differs || ($value instanceof PersistentCollection && $value->isDirty())) {
						$touched[] = $entity;
						break;
					}
				}
			}
		}
		return $touched;
	}

	/**
	 * @param ClassMetadata<object> $class
	 * @param array<mixed> $properties of one entity. The key of a private or protected one has a prefix
	 * @return array<string, string> the key of each field. It is empty if there is not exactly one, as in an embeddable
	 */
	private static function keys(ClassMetadata $class, array $properties): array
	{
		$byName = [];
		foreach (array_keys($properties) as $key) {
			$name = substr((string) strrchr("\0$key", "\0"), 1);
			$byName[$name] = isset($byName[$name]) ? '' : (string) $key;
		}
		$fields = array_fill_keys(array_keys($class->fieldMappings + $class->associationMappings), '');
		return array_intersect_key($byName, $fields) + $fields;
	}
}
