<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Doctrine\ORM\EntityManagerInterface;
use LogicException;

/**
 * Writes one mapped field of an entity, which may be a part of an embedded value.
 *
 * @internal
 */
final class EntityField
{
	/** @throws LogicException if the property is readonly */
	public static function set(EntityManagerInterface $manager, object $entity, string $field, mixed $value): void
	{
		$class = $manager->getClassMetadata($entity::class);
		$values = [$field => $value];
		$embedded = strstr($field, '.', before_needle: true);
		if ($embedded !== false) {
			// Give the entity a new embedded value, because the old one may be readonly, or shared with other code.
			foreach (preg_grep("/^$embedded\./", $class->getFieldNames()) ?: [] as $sibling) {
				$values += [$sibling => $class->getFieldValue($entity, $sibling)];
			}
			// The mapping is an array in ORM 2.
			$mapping = (array) $class->embeddedClasses[$embedded];
			$blank = $manager->getClassMetadata($mapping['class'])->newInstance();
			$class->setFieldValue($entity, $embedded, $blank);
		}
		foreach ($values as $name => $one) {
			$class->setFieldValue($entity, $name, $one);
		}
	}
}
