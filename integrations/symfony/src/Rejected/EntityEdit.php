<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\PersistentCollection;
use RedisLock\Symfony\Reload\Unflushed;

/**
 * What one edit has changed in a stored entity. That includes unmapped properties, because a listener of the flush may
 * store them, as it does with a plain password.
 *
 * @internal
 */
final class EntityEdit
{
	/** @var array<string, mixed>|null the mapped values. null: the edit has begun when the entity was loaded */
	private ?array $before = null;

	/** @var array<string, mixed> */
	private array $after = [];

	/** @var array<string, mixed> the unmapped values, under their mangled names */
	private array $unmappedBefore = [];

	/** @var array<string, mixed> */
	private array $unmappedAfter = [];

	/** @var array<string, CollectionEdit> */
	private array $collections = [];

	/** @param bool $sinceLoad the edit has begun when the entity was loaded, and not now */
	public function __construct(
		public readonly EntityManagerInterface $manager,
		public readonly object $entity,
		bool $sinceLoad = false,
	) {
		if (!$sinceLoad && $this->isLoaded()) {
			$this->before = $this->mappedValues();
			$this->unmappedBefore = $this->unmappedValues();
			$this->watchCollections($this->before, sinceLoad: false);
		}
	}

	/** @return list<string> the fields and properties that have changed */
	public function finish(): array
	{
		if (!$this->isLoaded()) {
			return [];
		}
		if ($this->before === null) {
			$this->watchCollections(Unflushed::originalData($this->manager, $this->entity), sinceLoad: true);
		}
		$this->before ??= Unflushed::loadedValues($this->manager, $this->entity, ifPersisted: true);
		$this->after = self::differences($this->before, $this->mappedValues());
		$this->unmappedAfter = self::differences($this->unmappedBefore, $this->unmappedValues());
		$this->collections = array_filter($this->collections, static fn (CollectionEdit $one): bool => $one->finish());
		return array_keys($this->after + $this->unmappedAfter + $this->collections);
	}

	/** Call it if a later, valid edit has set this property, perhaps to the same value. */
	public function accept(string $property): void
	{
		$isOther = static fn (string $name): bool => self::propertyOf($name) !== $property;
		$this->after = array_filter($this->after, $isOther, ARRAY_FILTER_USE_KEY);
		$this->unmappedAfter = array_filter($this->unmappedAfter, $isOther, ARRAY_FILTER_USE_KEY);
		unset($this->collections[$property]);
	}

	/** @return array<int, object> what its collections have gained or lost, by object id */
	public function movedMembers(): array
	{
		$moved = array_map(static fn (CollectionEdit $one): array => $one->movedMembers(), $this->collections);
		return array_replace([], ...array_values($moved));
	}

	public function isManaged(): bool
	{
		return $this->manager->contains($this->entity);
	}

	public function isUnsaved(): bool
	{
		if (!$this->isManaged()) {
			return false;
		}
		$trial = new Withheld();
		try {
			$this->withhold($trial);
			// An unmapped value outlasts a flush and a refresh, so it only decides if there is no other.
			return $this->after === [] && $this->collections === [] ? !$trial->isEmpty() : $trial->names !== [];
		} finally {
			$trial->restore();
		}
	}

	/** Takes back each value that the application has not replaced, refreshed or flushed since. */
	public function withhold(Withheld $withheld): void
	{
		$class = $this->manager->getClassMetadata($this->entity::class);
		$unsaved = $this->after === [] ? [] : Unflushed::loadedValues($this->manager, $this->entity, ifPersisted: true);
		foreach (array_intersect_key($this->after, $unsaved) as $field => $value) {
			if ($class->getFieldValue($this->entity, $field) === $value) {
				$withheld->setField($this->manager, $this->entity, $field, $this->before[$field] ?? null);
			}
		}
		$current = $this->unmappedValues();
		foreach (array_intersect_key($this->unmappedAfter, $current) as $name => $value) {
			if ($current[$name] === $value) {
				$withheld->setProperty($this->entity, $name, $this->unmappedBefore[$name]);
			}
		}
		foreach ($this->collections as $field => $collection) {
			if ($collection->withhold($withheld)) {
				$withheld->names["$class->name::\$$field"] = true;
			}
		}
	}

	/** @param string $name of a field, which may be embedded, or the mangled name of a property */
	public static function propertyOf(string $name): string
	{
		return explode('.', array_reverse(explode("\0", $name))[0])[0];
	}

	/** A proxy has no data until it is loaded. */
	private function isLoaded(): bool
	{
		return $this->manager->getUnitOfWork()->getOriginalEntityData($this->entity) !== [];
	}

	/** @param array<string, mixed> $values */
	private function watchCollections(array $values, bool $sinceLoad): void
	{
		foreach ($values as $field => $value) {
			if ($value instanceof PersistentCollection) {
				$this->collections[$field] = new CollectionEdit($this->manager, $value, $sinceLoad);
			}
		}
	}

	/** @return array<string, mixed> */
	private function mappedValues(): array
	{
		$class = $this->manager->getClassMetadata($this->entity::class);
		$values = [];
		foreach (array_keys($class->fieldMappings + $class->associationMappings) as $field) {
			$values[$field] = $class->getFieldValue($this->entity, $field);
		}
		return $values;
	}

	/** @return array<string, mixed> */
	private function unmappedValues(): array
	{
		$class = $this->manager->getClassMetadata($this->entity::class);
		$mapped = $class->fieldMappings + $class->associationMappings + $class->embeddedClasses;
		$isUnmapped = static fn (int|string $name): bool => !isset($mapped[self::propertyOf((string) $name)]);
		return array_filter(get_mangled_object_vars($this->entity), $isUnmapped, ARRAY_FILTER_USE_KEY);
	}

	/**
	 * @param array<string, mixed> $before
	 * @param array<string, mixed> $after
	 * @return array<string, mixed> the new values
	 */
	private static function differences(array $before, array $after): array
	{
		$differs = static fn (mixed $value, string $name): bool => $value !== $before[$name];
		return array_filter(array_intersect_key($after, $before), $differs, ARRAY_FILTER_USE_BOTH);
	}
}
