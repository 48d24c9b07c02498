<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Reload;

use Closure;
use Doctrine\ORM\AbstractQuery;
use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\Internal\Hydration\ObjectHydrator;
use Doctrine\ORM\PersistentCollection;
use Symfony\Bridge\Doctrine\ContainerAwareEventManager;
use WeakMap;

/**
 * Doctrine's event manager, which also notes the collections that a query or a filter may have filled only in part.
 *
 * A collection does not know how it was filled, and no event reports that. A postLoad listener would cost time for each
 * entity, and miss a fetch join that loads no new entity. But a hydrator listens to onClear while it works, and removes
 * its listener at the end. So the hydrator calls removeEventListener() once for each query, while it still knows the
 * collections that it has filled.
 *
 * This class copies the DQL and parameters of each fetch join. Measured with callgrind on SQLite, this class adds 0.2%
 * to the instructions of a find(), and 1.7% to those of a fetch join with six entities. The reload only repeats such a
 * query if a collection would gain a member or has a changed one, and at most once for each collection field.
 *
 * @internal
 */
final class CollectionOrigins extends ContainerAwareEventManager
{
	/** How many stack frames are searched. That is enough to get past the frames of a hydrator and its subclass. */
	private const FRAMES = 10;

	/** @var WeakMap<object, Origin>|null */
	private ?WeakMap $origins = null;

	private ?Closure $inspect = null;

	/**
	 * @param PersistentCollection<array-key, object> $items
	 * @return Origin|null null if the collection was loaded in full
	 */
	public static function of(EntityManagerInterface $manager, PersistentCollection $items): ?Origin
	{
		$events = $manager->getEventManager();
		return $events instanceof self ? $events->origins[$items] ?? null : Origin::unknown();
	}

	/**
	 * @param string|array<string> $events
	 * @param object|string $listener
	 */
	public function removeEventListener(mixed $events, mixed $listener): void
	{
		parent::removeEventListener($events, $listener);
		if (!$listener instanceof ObjectHydrator) {
			return;
		}
		$this->inspect ??= Closure::bind(self::inspector(), null, ObjectHydrator::class);
		[$manager, $joined, $lazy] = ($this->inspect)($listener);
		if ($joined !== []) {
			$this->note($joined, Origin::of($manager, self::runningQuery()));
		}
		if ($lazy !== null && $manager->hasFilters()) {
			$this->note([$lazy], Origin::of($manager, null));
		}
	}

	/** Returns a function that reads a hydrator's private state. ORM 2 begins some of the names with an underscore. */
	private static function inspector(): Closure
	{
		return static fn (mixed $hydrator): array => [
			$hydrator->em ?? $hydrator->_em,
			$hydrator->initializedCollections + ($hydrator->uninitializedCollections ?? []),
			($hydrator->hints ?? $hydrator->_hints)['collection'] ?? null,
		];
	}

	/** @return AbstractQuery|null null if Doctrine has joined an eager collection by itself */
	private static function runningQuery(): ?AbstractQuery
	{
		$frames = debug_backtrace(DEBUG_BACKTRACE_PROVIDE_OBJECT | DEBUG_BACKTRACE_IGNORE_ARGS, self::FRAMES);
		foreach (array_slice(array_column($frames, 'object'), 1) as $caller) {
			if (!$caller instanceof ObjectHydrator) {
				return $caller instanceof AbstractQuery ? $caller : null;
			}
		}
		return null;
	}

	/** @param array<object> $collections */
	private function note(array $collections, Origin $origin): void
	{
		$this->origins ??= new WeakMap();
		foreach ($collections as $items) {
			$this->origins[$items] = $origin;
		}
	}
}
