<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Flush;

use Closure;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\UnitOfWork;
use RedisLock\Symfony\Writes\Databases;
use WeakMap;

/**
 * Finds out whether one callback validates beside an unflushed change. If nothing is unflushed, the validation is only
 * a precondition, and cannot be the reason to skip a flush.
 *
 * To compare all loaded entities for each validation would take quadratic time, so that search has a budget. Each
 * validation still compares its own entity, and those that this entity refers to.
 *
 * @internal
 */
final class Validations
{
	/** How many comparisons of an entity each validation adds to the budget. */
	private const ALLOWANCE = 2;

	private int $budget = 5000;

	/** A comparison may call postLoad listeners, which may validate. */
	private bool $isComparing = false;

	/** @var WeakMap<object, true> new entities that were validated without a search for their owner's change */
	private WeakMap $unsearched;

	public function __construct(private readonly Databases $databases)
	{
		$this->unsearched = new WeakMap();
	}

	/** @param Closure(string): bool $isConstrained as in FlushGuard */
	public function isBesideChange(object $object, Closure $isConstrained): bool
	{
		if ($this->isComparing) {
			return false;
		}
		$this->isComparing = true;
		try {
			$managers = $this->databases->fencedManagers();
			foreach (self::entitiesOf($managers, $object, $isConstrained) as $entity) {
				if ($this->search($managers, $entity)) {
					return true;
				}
			}
			return false;
		} finally {
			$this->isComparing = false;
		}
	}

	/** An entity that the callback has persisted after its validation was accepted. */
	public function beforeFlush(EntityManagerInterface $manager): void
	{
		foreach ($manager->getUnitOfWork()->getScheduledEntityInsertions() as $entity) {
			unset($this->unsearched[$entity]);
		}
	}

	/** Returns a validated entity that a cascade inserts, and that may have had its owner before the validation. */
	public function cascadedIn(UnitOfWork $unit): ?object
	{
		foreach ($unit->getScheduledEntityInsertions() as $entity) {
			if (isset($this->unsearched[$entity])) {
				return $entity;
			}
		}
		return null;
	}

	/**
	 * @param array<EntityManagerInterface> $managers
	 * @param Closure(string): bool $isConstrained
	 * @return list<object>
	 */
	private static function entitiesOf(array $managers, object $object, Closure $isConstrained): array
	{
		if (Entities::managerOf($managers, $object) !== null) {
			return [$object];
		}
		// A message may carry an entity that none of its constraints looks at.
		$constrained = array_filter(Entities::properties($object), $isConstrained, ARRAY_FILTER_USE_KEY);
		return Entities::in($managers, $constrained);
	}

	/** @param array<EntityManagerInterface> $managers */
	private function search(array $managers, object $entity): bool
	{
		$manager = Entities::managerOf($managers, $entity);
		assert($manager !== null);
		$unit = $manager->getUnitOfWork();
		$this->budget += self::ALLOWANCE;
		if ($this->budget > 0) {
			$this->budget -= $unit->size();
			return Entities::isAnyChanged($manager);
		}
		if (!$manager->contains($entity)) {
			$this->unsearched[$entity] = true;
		}
		$isChanged = static fn (object $one): bool => Entities::isChanged($manager, $one);
		return $unit->hasPendingInsertions() || $unit->getScheduledEntityDeletions() !== []
			|| array_filter([$entity, ...Entities::referencedBy([$manager], $entity)], $isChanged) !== [];
	}
}
