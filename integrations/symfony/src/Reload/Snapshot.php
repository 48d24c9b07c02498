<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Doctrine\ORM\Mapping\ClassMetadata;
use Doctrine\ORM\PersistentCollection;

/**
 * The mapped values of an entity that no flush examines, to find out later whether the application has changed them.
 *
 * @internal
 */
final class Snapshot
{
	/** @var array<mixed> */
	private readonly array $properties;

	/** @var array<string, mixed> */
	private readonly array $values;

	/** @var array<string, PersistentCollection<array-key, object>> */
	private readonly array $collections;

	/** @var array<string, array{list<object>, list<object>}> */
	private readonly array $memberChanges;

	/** @param ClassMetadata<object> $class */
	public function __construct(public readonly ClassMetadata $class, public readonly object $entity)
	{
		$this->properties = get_mangled_object_vars($entity);
		$values = [];
		foreach (array_keys($class->fieldMappings + $class->associationMappings) as $field) {
			$values[$field] = $class->getFieldValue($entity, $field);
		}
		$this->values = $values;
		$this->collections = array_filter($values, static fn (mixed $one) => $one instanceof PersistentCollection);
		$this->memberChanges = array_map(self::memberChangesOf(...), $this->collections);
	}

	/** @return list<string> */
	public function changedFields(): array
	{
		$changed = [];
		foreach ($this->collections as $field => $items) {
			if ($items->isDirty() && self::memberChangesOf($items) !== $this->memberChanges[$field]) {
				$changed[] = $field;
			}
		}
		// Each flush asks this of thousands of entities after a bulk DELETE, so first compare all properties at once.
		if ($this->class->embeddedClasses === [] && get_mangled_object_vars($this->entity) === $this->properties) {
			return $changed;
		}
		foreach ($this->values as $field => $value) {
			if ($this->class->getFieldValue($this->entity, $field) !== $value) {
				$changed[] = $field;
			}
		}
		return $changed;
	}

	/**
	 * @param PersistentCollection<array-key, object> $items
	 * @return array{list<object>, list<object>} what was added and removed. This does not load the collection
	 */
	private static function memberChangesOf(PersistentCollection $items): array
	{
		return [array_values($items->getInsertDiff()), array_values($items->getDeleteDiff())];
	}
}
