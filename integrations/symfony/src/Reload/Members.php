<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Mapping\ClassMetadata;
use Doctrine\ORM\Mapping\OneToManyAssociationMapping;
use Doctrine\ORM\PersistentCollection;

/**
 * Loads the current members of the collections of one association, without changing those collections. It asks
 * Doctrine's persister, which knows the filters, the order and indexBy.
 *
 * @internal
 */
final class Members
{
	/** Older versions of SQLite take 999 parameters. */
	private const IDS_PER_QUERY = 900;

	public function __construct(private readonly EntityManagerInterface $manager, private readonly Spellings $ids)
	{
	}

	/**
	 * @param array<int, PersistentCollection<array-key, object>> $collections
	 * @param array<int, array<string, mixed>> $stored for those that may share a query, the first column of each stored
	 *        member's ID, under its key
	 * @return iterable<int, array<object>> the members of each collection, under its index
	 */
	public function load(array $collections, array $stored): iterable
	{
		foreach ($this->batches($collections, $stored) as $batch) {
			$found = count($batch) > 1 ? $this->loadTogether($collections[array_key_first($batch)], $batch) : [];
			foreach (array_keys($batch) as $index) {
				yield $index => $found[$index] ?? $this->loadOne($collections[$index]);
			}
		}
	}

	/**
	 * @param array<int, PersistentCollection<array-key, object>> $collections
	 * @param array<int, array<string, mixed>> $stored
	 * @return iterable<array<int, array<string, mixed>>> a collection is never split, so that it keeps its order
	 */
	private function batches(array $collections, array $stored): iterable
	{
		$batch = [];
		$size = 0;
		foreach ($collections as $index => $items) {
			if (!isset($stored[$index]) || !$this->canShareQuery($items)) {
				yield [$index => []];
				continue;
			}
			if ($size + count($stored[$index]) > self::IDS_PER_QUERY) {
				yield $batch;
				$batch = [];
				$size = 0;
			}
			$batch[$index] = $stored[$index];
			$size += count($stored[$index]);
		}
		yield $batch;
	}

	/**
	 * A search by IDs ignores indexBy, may come from the second-level cache, and converts no list of a custom type.
	 *
	 * @param PersistentCollection<array-key, object> $items
	 */
	private function canShareQuery(PersistentCollection $items): bool
	{
		$target = $items->getTypeClass();
		$field = $target->identifier[0];
		return !isset(((array) $items->getMapping())['indexBy']) && $target->cache === null
			&& array_keys($this->ids->key->columns) === [$field] && $target->identifier === [$field]
			&& $target->hasField($field) && $this->ids->key->columns[$field]->isPlain;
	}

	/**
	 * @param PersistentCollection<array-key, object> $sample
	 * @param array<int, array<string, mixed>> $batch
	 * @return array<int, list<object>> it leaves out a collection that needs its own query
	 */
	private function loadTogether(PersistentCollection $sample, array $batch): array
	{
		$unit = $this->manager->getUnitOfWork();
		$target = $sample->getTypeClass();
		$field = $target->identifier[0];
		$criteria = [$field => array_values(array_replace([], ...$batch))];
		$order = ((array) $sample->getMapping())['orderBy'] ?? null;
		$members = [];
		foreach ($unit->getEntityPersister($target->name)->loadAll($criteria, $order ?: null) as $member) {
			$members[$this->ids->ofId($unit->getEntityIdentifier($member))] = $member;
		}
		// A join table may spell a text differently, so a missing member need not be one that a filter hides.
		$isExact = $this->ids->key->columns[$field]->isInteger || self::isOneToMany($sample);
		$found = [];
		foreach ($batch as $index => $stored) {
			$own = array_values(array_intersect_key($members, $stored));
			if ($isExact || count($own) === count($stored)) {
				$found[$index] = $own;
			}
		}
		return $found;
	}

	/**
	 * @param PersistentCollection<array-key, object> $items
	 * @return array<object>
	 */
	private function loadOne(PersistentCollection $items): array
	{
		$owner = $items->getOwner();
		assert($owner !== null);
		$persister = $this->manager->getUnitOfWork()->getEntityPersister($items->getTypeClass()->name);
		return self::isOneToMany($items)
			? $persister->getOneToManyCollection($items->getMapping(), $owner)
			: $persister->getManyToManyCollection($items->getMapping(), $owner);
	}

	/** @param PersistentCollection<array-key, object> $items */
	private static function isOneToMany(PersistentCollection $items): bool
	{
		$mapping = $items->getMapping();
		// Mappings are arrays in ORM 2, and only there they have a type.
		return $mapping instanceof OneToManyAssociationMapping
			|| (((array) $mapping)['type'] ?? null) === ClassMetadata::ONE_TO_MANY;
	}
}
