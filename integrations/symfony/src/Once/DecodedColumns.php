<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Once;

use Closure;
use Doctrine\DBAL\Platforms\SQLitePlatform;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Events;
use Doctrine\ORM\Mapping\ClassMetadata;
use RedisLock\Symfony\Reload\Table;
use RedisLock\Symfony\Reload\Unflushed;

/**
 * Keeps one flush from overwriting a newer value in a column that a postLoad listener decodes. Doctrine mistakes the
 * decoded value for a change, so every flush writes it again. If the entity was only read, and its row has a different
 * value by now, this class stores the decoded value as the original data during that flush.
 *
 * Unlike ConvertedValues, it cannot replace the original data permanently. A listener that encodes the column in
 * preFlush relies on the original data, and a listener that fills in a missing value relies on the write.
 *
 * The flush of once() still saves what a listener has changed in an entity that the callback loads. That flush
 * preserves a newer value of a decoded column, unless the work changes the entity, or the column is encoded in
 * preFlush.
 *
 * @internal
 */
final class DecodedColumns
{
	/** @var list<array{object, string, mixed, mixed}> entity, field, decoded and original value */
	private array $replaced = [];

	/** @param list<array{object, array<string, mixed>}> $decoded each entity that was only read, with its values */
	private function __construct(private readonly EntityManagerInterface $manager, private readonly array $decoded)
	{
	}

	/** @param array<EntityManagerInterface> $managers */
	public static function keepNewerValues(array $managers, Closure $flush): void
	{
		$listeners = [];
		try {
			foreach ($managers as $manager) {
				// Search before the flush, because find() calls postLoad listeners, which could undo the changes of
				// preFlush listeners.
				$decoded = self::find($manager);
				if ($decoded !== []) {
					$listener = $listeners[] = new self($manager, $decoded);
					$manager->getEventManager()->addEventListener(Events::preFlush, $listener);
				}
			}
			$flush();
		} finally {
			foreach ($listeners as $listener) {
				$listener->restore();
			}
		}
	}

	/**
	 * Stores the decoded values as the original data. It runs after the application's listeners, and skips an entity
	 * that they have encoded or changed.
	 */
	public function preFlush(): void
	{
		$unit = $this->manager->getUnitOfWork();
		foreach ($this->decoded as [$entity, $values]) {
			if (!$this->manager->contains($entity) || self::differences($this->manager, $entity) !== $values) {
				continue;
			}
			$loaded = array_intersect_key($unit->getOriginalEntityData($entity), $values);
			foreach ($this->hasRowChanged($entity, $loaded) ? $loaded : [] as $field => $value) {
				$unit->setOriginalEntityProperty(spl_object_id($entity), $field, $values[$field]);
				$this->replaced[] = [$entity, $field, $values[$field], $value];
			}
		}
	}

	/** @return list<array{object, array<string, mixed>}> */
	private static function find(EntityManagerInterface $manager): array
	{
		$decoded = [];
		foreach ($manager->getUnitOfWork()->getIdentityMap() as $root => $entities) {
			$mayDecode = [];
			foreach ($manager->getClassMetadata($root)->isReadOnly ? [] : $entities as $entity) {
				$mayDecode[$entity::class] ??= self::mayDecode($manager, $manager->getClassMetadata($entity::class));
				$values = $mayDecode[$entity::class] ? self::differences($manager, $entity) : [];
				if ($values !== [] && Unflushed::loadedValues($manager, $entity, false) === []) {
					$decoded[] = [$entity, $values];
				}
			}
		}
		return $decoded;
	}

	/** @param ClassMetadata<object> $class */
	private static function mayDecode(EntityManagerInterface $manager, ClassMetadata $class): bool
	{
		// Skip a class with its own preFlush callbacks or listeners, because they would encode the column after our
		// listener has run.
		return Unflushed::hasLoadListener($manager, $class)
			&& !isset($class->lifecycleCallbacks[Events::preFlush])
			&& !isset($class->entityListeners[Events::preFlush]);
	}

	/** @return array<string, mixed> */
	private static function differences(EntityManagerInterface $manager, object $entity): array
	{
		$class = $manager->getClassMetadata($entity::class);
		$values = [];
		foreach (Unflushed::fieldsOf($manager, $entity) as $field) {
			$values[$field] = $class->getFieldValue($entity, $field);
		}
		return $values;
	}

	/**
	 * Whether the row's columns differ from the loaded values. This locks the row, as the flush is about to do, so that
	 * it cannot change in between.
	 *
	 * @param array<string, mixed> $loaded
	 */
	private function hasRowChanged(object $entity, array $loaded): bool
	{
		$table = Table::ofEntities($this->manager, $this->manager->getClassMetadata($entity::class));
		$canLock = !$this->manager->getConnection()->getDatabasePlatform() instanceof SQLitePlatform;
		$row = $table->read([$this->manager->getUnitOfWork()->getEntityIdentifier($entity)], $canLock)[0] ?? null;
		foreach (array_intersect_key($loaded, $table->columns) as $field => $value) {
			if ($row !== null && !$table->holds($row, $field, $value)) {
				return true;
			}
		}
		return false;
	}

	private function restore(): void
	{
		$this->manager->getEventManager()->removeEventListener(Events::preFlush, $this);
		$unit = $this->manager->getUnitOfWork();
		foreach ($this->replaced as [$entity, $field, $decoded, $loaded]) {
			$original = $unit->getOriginalEntityData($entity);
			if (array_key_exists($field, $original) && $original[$field] === $decoded) {
				$unit->setOriginalEntityProperty(spl_object_id($entity), $field, $loaded);
			}
		}
	}
}
