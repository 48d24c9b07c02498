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
 * A postLoad listener that decodes a column makes its entity look changed. This tells that from the application's own
 * changes by loading the same data into a second object. It calls those listeners, so keep it off the usual path.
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
	 * @param list<string> $fields those that differ from it
	 * @return array<string, mixed> those that the application has changed, each with its value after loading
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
				// A listener may decode a column into an object, which is another one each time.
				if (serialize($loaded[$field]) === serialize($class->getFieldValue($entity, $field))) {
					unset($loaded[$field]);
				}
			}
		} catch (Throwable) {
			// A listener may insist on a managed entity. In doubt, a difference counts as a change.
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
		// A flush leaves a generated ID out of the original data.
		$data = $original + $class->getIdentifierValues($entity);
		foreach (array_intersect_key($data, $class->fieldMappings + $class->associationMappings) as $field => $value) {
			// The listener may change an object in place, which the entity shares.
			$isShared = is_object($value) && isset($class->fieldMappings[$field]) && !$value instanceof UnitEnum;
			$class->setFieldValue($copy, $field, $isShared ? clone $value : $value);
		}
		try {
			$invoker->invoke($class, Events::postLoad, $copy, new PostLoadEventArgs($copy, $manager), $systems);
		} finally {
			if ($unit->getOriginalEntityData($copy) !== []) {
				// A translator has stored data under the copy's object id, which PHP must not give to a new entity.
				$unit->setOriginalEntityProperty(spl_object_id($copy), self::class, $copy);
			}
		}
		return $copy;
	}
}
