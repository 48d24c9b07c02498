<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use ArrayObject;
use BackedEnum;
use Closure;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Event\PreFlushEventArgs;
use Doctrine\ORM\Events;
use LogicException;
use WeakMap;
use WeakReference;

/**
 * The entities that were loaded when a call failed. Once they are detached, a callback must not change them, because
 * its flush would ignore that change, and once() would record its ID all the same.
 *
 * @internal
 */
final class DiscardedEntities
{
	/** @var WeakMap<object, WeakReference<EntityManagerInterface>>|null an entry ends with its entity */
	private static ?WeakMap $entities = null;

	/** @var array<int, ArrayObject<int, array{EntityManagerInterface, Snapshot}>> one for each running callback */
	private static array $guards = [];

	private static ?self $listener = null;

	/**
	 * Call it before a callback, because a failed flush detaches the entities before we learn of it.
	 *
	 * @param iterable<EntityManagerInterface> $managers
	 * @return Closure(Closure(): void): void call it after a failure, with the function that clears or closes the
	 *         managers. It keeps no entity alive
	 */
	public static function watch(iterable $managers): Closure
	{
		$loaded = new WeakMap();
		self::collect($managers, $loaded);
		return static function (Closure $discard) use ($managers, $loaded): void {
			self::collect($managers, $loaded);
			$discard();
			$discarded = self::$entities ??= new WeakMap();
			foreach ($loaded as $entity => $manager) {
				// Note the entities of an open manager too, because the caller may detach them with resetManager().
				$discarded[$entity] = $manager;
				// An outer callback may catch the failure, and go on with the entities that it has loaded.
				self::addTo(self::$guards, $entity, $manager->get());
			}
			foreach ($managers as $manager) {
				$manager->getEventManager()->addEventListener(Events::preFlush, self::$listener ??= new self());
			}
		};
	}

	/** The program has gone on with entities that the failure has left in their manager, so they are not discarded. */
	public function preFlush(PreFlushEventArgs $event): void
	{
		$kept = [];
		foreach (self::$entities ?? [] as $entity => $_) {
			if ($event->getObjectManager()->contains($entity)) {
				$kept[] = $entity;
			}
		}
		foreach ($kept as $entity) {
			unset(self::$entities[$entity]);
			foreach (self::$guards as $watched) {
				unset($watched[spl_object_id($entity)]);
			}
		}
	}

	/**
	 * @template T
	 * @param callable(): T $callback
	 * @return T
	 * @throws LogicException if the callback has changed a discarded entity, and nothing saves that change
	 */
	public static function guard(callable $callback): mixed
	{
		$watched = new ArrayObject();
		foreach (self::$entities ?? [] as $entity => $manager) {
			if ($manager->get()?->contains($entity) === false) {
				self::addTo([$watched], $entity, $manager->get());
			}
		}
		self::$guards[spl_object_id($watched)] = $watched;
		try {
			$result = $callback();
		} finally {
			unset(self::$guards[spl_object_id($watched)]);
		}
		foreach ($watched as [$manager, $snapshot]) {
			$fields = $snapshot->changedFields();
			$isIgnored = $fields !== [] && !$manager->contains($snapshot->entity);
			$lost = $isIgnored ? self::unsaved($manager, $snapshot, $fields) : [];
			if ($lost !== []) {
				throw new LogicException("The callback has changed {$snapshot->class->name}::\$$lost[0] in an entity "
					. 'that an earlier failure has detached, so no flush would save that change. Load the entity '
					. 'again with find() inside the callback.');
			}
		}
		return $result;
	}

	/** @param array<ArrayObject<int, array{EntityManagerInterface, Snapshot}>> $guards */
	private static function addTo(array $guards, object $entity, ?EntityManagerInterface $manager): void
	{
		if ($guards === [] || $manager === null) {
			return;
		}
		$snapshot = new Snapshot($manager->getClassMetadata($entity::class), $entity);
		foreach ($guards as $watched) {
			$watched[spl_object_id($entity)] = [$manager, $snapshot];
		}
	}

	/**
	 * @param iterable<EntityManagerInterface> $managers
	 * @param WeakMap<object, WeakReference<EntityManagerInterface>> $found
	 */
	private static function collect(iterable $managers, WeakMap $found): void
	{
		foreach ($managers as $manager) {
			$reference = WeakReference::create($manager);
			$unit = $manager->getUnitOfWork();
			foreach ($unit->getIdentityMap() as $root => $entities) {
				// A flush ignores a read-only entity whether or not it is detached.
				foreach ($manager->getClassMetadata($root)->isReadOnly ? [] : $entities as $entity) {
					// Leave out new entities, and proxies that a snapshot would load.
					if (!$unit->isReadOnly($entity) && $unit->getOriginalEntityData($entity) !== []) {
						$found[$entity] = $reference;
					}
				}
			}
		}
	}

	/**
	 * A callback may keep an old object in step with a change that it has made properly, to the row itself or to the
	 * entity that it has loaded again. That is no mistake, and a refusal could cost the record of a payment.
	 *
	 * @param list<string> $fields those that have changed
	 * @return list<string>
	 */
	private static function unsaved(EntityManagerInterface $manager, Snapshot $old, array $fields): array
	{
		$class = $old->class;
		$id = [];
		foreach ($class->identifier as $field) {
			$id[$field] = self::valueOf($manager, $old->entity, $field);
		}
		// Doctrine clears the generated ID of an entity that it has deleted.
		if (in_array(null, $id, true)) {
			return [];
		}
		$current = $manager->getUnitOfWork()->tryGetById($id, $class->rootEntityName);
		$fields = array_diff($fields, $current === false ? [] : Unflushed::fieldsOf($manager, $current));
		$table = Table::ofEntities($manager, $class);
		$row = $fields === [] ? null : $table->read([$id])[0] ?? null;
		$lost = [];
		foreach ($fields as $field) {
			// Without a column to compare, as for a collection, trust a callback that has loaded the entity again.
			$isSaved = $row !== null && isset($table->columns[$field])
				? $table->holds($row, $field, self::valueOf($manager, $old->entity, $field))
				: $current !== false;
			if (!$isSaved) {
				$lost[] = $field;
			}
		}
		return $lost;
	}

	/** Returns a field's value, or the ID of the entity that it refers to. */
	private static function valueOf(EntityManagerInterface $manager, object $entity, string $field): mixed
	{
		$class = $manager->getClassMetadata($entity::class);
		$value = $class->getFieldValue($entity, $field);
		if (is_object($value) && $class->hasAssociation($field)) {
			return self::valueOf($manager, $value, $manager->getClassMetadata($value::class)->identifier[0]);
		}
		return $value instanceof BackedEnum ? $value->value : $value;
	}
}
