<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Event\ListenersInvoker;
use Doctrine\ORM\Event\PostLoadEventArgs;
use Doctrine\ORM\Events;
use Throwable;
use UnitEnum;

/**
 * Tells the application's changes from those of a postLoad listener, which makes an entity look changed if it decodes a
 * column. To do so, this class loads the same data into a second object. That calls the listeners again, so keep this
 * class off the usual path.
 *
 * If an entity's row was deleted, the application's earlier change to a property that a postLoad listener rewrites is
 * only noticed if that property is a number.
 *
 * @internal
 */
final class DecodedValues
{
	/**
	 * @param array<string, mixed> $original Doctrine's original data
	 * @param list<string> $fields the fields that differ from the original data
	 * @return array<string, mixed> the fields that the application has changed, each with its value after loading
	 */
	public static function of(EntityManagerInterface $manager, object $entity, array $original, array $fields): array
	{
		$class = $manager->getClassMetadata($entity::class);
		$loaded = array_intersect_key($original, array_flip($fields));
		$columns = array_keys(array_intersect_key($loaded, $class->fieldMappings));
		try {
			$copy = $columns === [] ? null : self::loadCopy($manager, $entity, $original);
			if ($copy === null) {
				return $loaded;
			}
			foreach ($columns as $field) {
				$loaded[$field] = $class->getFieldValue($copy, $field);
				// Compare serialized values, because a listener may decode a column into a new object each time.
				if (serialize($loaded[$field]) === serialize($class->getFieldValue($entity, $field))) {
					unset($loaded[$field]);
				}
			}
		} catch (Throwable) {
			// Count each difference as a change if a listener fails on the copy, for example because the listener needs
			// a managed entity.
		}
		return $loaded;
	}

	/**
	 * @param array<string, mixed> $original
	 * @return object|null null if the class has no postLoad listener
	 */
	private static function loadCopy(EntityManagerInterface $manager, object $entity, array $original): ?object
	{
		$class = $manager->getClassMetadata($entity::class);
		$invoker = new ListenersInvoker($manager);
		$systems = $invoker->getSubscribedSystems($class, Events::postLoad);
		if ($systems === ListenersInvoker::INVOKE_NONE) {
			return null;
		}
		$unit = $manager->getUnitOfWork();
		$copy = $class->newInstance();
		// Add the ID, because a flush leaves a generated ID out of the original data.
		$data = $original + $class->getIdentifierValues($entity);
		foreach (array_intersect_key($data, $class->fieldMappings + $class->associationMappings) as $field => $value) {
			// Clone an object value, because the entity shares that object, and the listener may change it in place.
			$isShared = is_object($value) && isset($class->fieldMappings[$field]) && !$value instanceof UnitEnum;
			$class->setFieldValue($copy, $field, $isShared ? clone $value : $value);
		}
		try {
			$invoker->invoke($class, Events::postLoad, $copy, new PostLoadEventArgs($copy, $manager), $systems);
		} finally {
			if ($unit->getOriginalEntityData($copy) !== []) {
				// Keep the copy alive, so that PHP cannot give its object id to a new entity. A listener for
				// translations has stored data under that id.
				$unit->setOriginalEntityProperty(spl_object_id($copy), self::class, $copy);
			}
		}
		return $copy;
	}
}
