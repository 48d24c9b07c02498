<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use DateTime;
use Doctrine\ORM\AbstractQuery;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Mapping\ClassMetadata;
use Doctrine\ORM\Query;
use Doctrine\ORM\Query\Parser;

/**
 * The fetch join and the filters that have filled some collections. It holds no entity, because a weak map keeps a key
 * that its value leads back to.
 *
 * @internal
 */
final class Origin
{
	/**
	 * @param array<string, string> $filters the parameters of each enabled filter
	 * @param array{string, list<array{int|string, mixed, mixed}>, array<string, mixed>, int, ?int}|null $query its DQL,
	 *        parameters, hints, offset and limit
	 */
	private function __construct(
		public readonly bool $isJoined,
		private readonly array $filters = [],
		private readonly ?array $query = null,
	) {
	}

	public static function unknown(): self
	{
		return new self(true);
	}

	/** Copies what it needs of the query, because the application may use that again with other parameters. */
	public static function of(EntityManagerInterface $manager, ?AbstractQuery $query): self
	{
		if (!$query instanceof Query) {
			return new self($query !== null, self::filtersOf($manager));
		}
		$parameters = [];
		foreach ($query->getParameters() as $parameter) {
			$type = $parameter->typeWasSpecified() ? $parameter->getType() : null;
			$value = $parameter->getValue();
			if ($type === null && !is_scalar($value) && !$value instanceof ClassMetadata) {
				// This replaces entities with their IDs.
				$value = $query->processParameterValue($value);
			}
			$parameters[] = [$parameter->getName(), $value instanceof DateTime ? clone $value : $value, $type];
		}
		$offset = (int) $query->getFirstResult();
		$copy = [(string) $query->getDQL(), $parameters, $query->getHints(), $offset, $query->getMaxResults()];
		return new self(true, self::filtersOf($manager), $copy);
	}

	/** Whether each filter is still enabled, and still has the same parameters. */
	public function hasItsFilters(EntityManagerInterface $manager): bool
	{
		return array_diff_assoc($this->filters, self::filtersOf($manager)) === [];
	}

	/** Whether the query selects every member of this collection that the filters allow. */
	public function isComplete(EntityManagerInterface $manager, string $field): bool
	{
		$query = $this->newQuery($manager);
		return $query !== null && FetchJoin::isComplete($query, $field);
	}

	/**
	 * Runs the query again, without creating or changing an entity.
	 *
	 * @param ClassMetadata<object> $class that of the owners
	 * @return array<string, array<string, true>>|null the keys of the members that it selects now, under the key of
	 *         each owner that it selects. null if the query cannot be repeated
	 */
	public function selectAgain(
		EntityManagerInterface $manager,
		ClassMetadata $class,
		string $field,
		Key $owners,
		Spellings $members,
	): ?array {
		$query = $this->newQuery($manager);
		if ($query === null) {
			return null;
		}
		$mapping = (new Parser($query))->parse()->getResultSetMapping();
		$target = $manager->getClassMetadata($class->getAssociationTargetClass($field));
		$rows = $query->getScalarResult();
		$selected = [];
		foreach (array_keys($mapping->relationMap, $field, true) as $alias) {
			$parent = $mapping->parentAliasMap[$alias];
			if ($manager->getClassMetadata($mapping->aliasMap[$parent])->rootEntityName !== $class->rootEntityName) {
				continue;
			}
			$ownerNames = self::resultNames($class, $owners, $parent);
			$memberNames = self::resultNames($target, $members->key, $alias);
			foreach ($rows as $row) {
				if (array_diff([...$ownerNames, ...array_values($memberNames)], array_keys($row)) !== []) {
					return null;
				}
				$owner = array_map(static fn (string $name): mixed => $row[$name], $ownerNames);
				$member = array_map(static fn (string $name): mixed => $row[$name], $memberNames);
				// An outer join returns null for a missing owner or member.
				if (!in_array(null, $owner, true)) {
					$selected[$owners->ofId($owner)] ??= [];
				}
				if (!in_array(null, $member, true)) {
					$selected[$owners->ofId($owner)][$members->ofId($member)] = true;
				}
			}
		}
		return $selected;
	}

	/** @return Query|null null if it cannot be repeated */
	private function newQuery(EntityManagerInterface $manager): ?Query
	{
		if ($this->query === null || !$this->hasItsFilters($manager)) {
			return null;
		}
		[$dql, $parameters, $hints, $offset, $limit] = $this->query;
		$query = $manager->createQuery($dql)->setFirstResult($offset)->setMaxResults($limit);
		foreach ($parameters as [$name, $value, $type]) {
			$query->setParameter($name, $value, $type);
		}
		// The transaction that a row lock needs may have ended.
		unset($hints[Query::HINT_LOCK_MODE]);
		foreach ($hints as $name => $value) {
			$query->setHint($name, $value);
		}
		return $query;
	}

	/**
	 * @param ClassMetadata<object> $class
	 * @return array<string, string> the name that each field of a key has in a scalar result
	 */
	private static function resultNames(ClassMetadata $class, Key $key, string $alias): array
	{
		$names = [];
		foreach (array_keys($key->columns) as $field) {
			$name = $class->hasAssociation($field) ? $class->getSingleAssociationJoinColumnName($field) : $field;
			$names[$field] = "{$alias}_$name";
		}
		return $names;
	}

	/** @return array<string, string> */
	private static function filtersOf(EntityManagerInterface $manager): array
	{
		// Do not use getHash(), after which a query would no longer notice that the filters have changed.
		return $manager->hasFilters() ? array_map(strval(...), $manager->getFilters()->getEnabledFilters()) : [];
	}
}
