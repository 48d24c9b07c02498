<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Doctrine\ORM\EntityManagerInterface;
use Doctrine\ORM\PersistentCollection;
use RedisLock\Symfony\Reload\Unflushed;

/**
 * The members that a collection has gained and lost in one edit. Watching it loads nothing.
 *
 * @internal
 */
final class CollectionEdit
{
	/** @var array<int, object> by object id, as are the next two */
	private array $before;

	/** @var array<int, object> */
	private array $added = [];

	/** @var array<int, object> */
	private array $removed = [];

	/** @var array<int, object>|null the members at the end, if the edit has called clear() on the owning side */
	private ?array $refilled = null;

	private bool $wasLoaded;

	private bool $wasCleared;

	/**
	 * @param PersistentCollection<array-key, object> $items
	 * @param bool $sinceLoad the edit has begun when the collection was loaded, and not now
	 */
	public function __construct(
		private readonly EntityManagerInterface $manager,
		private readonly PersistentCollection $items,
		bool $sinceLoad = false,
	) {
		$this->before = $sinceLoad ? [] : self::byId($items->unwrap());
		$this->wasLoaded = !$sinceLoad && $items->isInitialized();
		$this->wasCleared = !$sinceLoad && $this->isCleared();
	}

	/**
	 * @param PersistentCollection<array-key, object> $items
	 * @param array<object> $members
	 */
	public static function adding(EntityManagerInterface $manager, PersistentCollection $items, array $members): self
	{
		$edit = new self($manager, $items);
		$edit->added = self::byId($members);
		return $edit;
	}

	/** @return bool whether anything has changed */
	public function finish(): bool
	{
		$before = $this->before + ($this->wasLoaded ? [] : self::byId($this->items->getSnapshot()));
		$after = self::byId($this->items->unwrap());
		$this->added = array_diff_key($after, $before);
		$this->removed = array_diff_key($before, $after);
		$this->refilled = $this->isCleared() && !$this->wasCleared ? $after : null;
		return $this->added !== [] || $this->removed !== [] || $this->refilled !== null;
	}

	/** @return array<int, object> by object id */
	public function movedMembers(): array
	{
		return $this->added + $this->removed;
	}

	/** @return bool whether any of it was still unsaved */
	public function withhold(Withheld $withheld): bool
	{
		$members = $this->items->unwrap()->toArray();
		$current = self::byId($members);
		$refilled = $this->isCleared() ? $this->refilled : null;
		$isCleared = $refilled !== null;
		if ($isCleared) {
			$this->loadAgain();
		}
		$stored = self::byId($this->items->getSnapshot());
		$added = array_diff_key(array_intersect_key($refilled ?? $this->added, $current), $stored);
		$removed = $isCleared ? array_diff_key($stored, $refilled) : array_intersect_key($this->removed, $stored);
		$removed = array_filter(array_diff_key($removed, $current), $this->manager->contains(...));
		if ($added === [] && $removed === [] && !$isCleared) {
			return false;
		}
		$unit = $this->manager->getUnitOfWork();
		$orphans = array_intersect_key($removed, Unflushed::orphans($this->manager));
		array_map($unit->cancelOrphanRemoval(...), $orphans);
		$kept = array_diff_key($current, $added) + $removed;
		$this->fill(array_values($kept));
		$this->items->setDirty(array_diff_key($kept, $stored) + array_diff_key($stored, $kept) !== []);
		$withheld->add(function () use ($members, $orphans, $unit): void {
			array_map($unit->scheduleOrphanRemoval(...), $orphans);
			$this->fill($members);
			$this->items->setDirty(true);
		});
		if ($isCleared) {
			// The collection now knows its stored members, so it differs from them like any other.
			[$this->added, $this->removed, $this->refilled] = [$added, $removed, null];
		}
		return true;
	}

	/** clear() schedules the deletion of all links, and makes the collection forget them. */
	private function loadAgain(): void
	{
		Withheld::setEntry($this->manager->getUnitOfWork(), 'collectionDeletions', $this->items, null);
		$this->fill([]);
		$this->items->setDirty(false);
		$this->items->setInitialized(false);
		$this->items->initialize();
	}

	private function isCleared(): bool
	{
		return isset($this->manager->getUnitOfWork()->getScheduledCollectionDeletions()[spl_object_id($this->items)]);
	}

	/** @param array<object> $members */
	private function fill(array $members): void
	{
		$this->items->unwrap()->clear();
		foreach ($members as $key => $member) {
			$this->items->unwrap()->set($key, $member);
		}
	}

	/**
	 * @param iterable<mixed> $members
	 * @return array<int, object>
	 */
	private static function byId(iterable $members): array
	{
		$found = [];
		foreach ($members as $member) {
			// A form adds null for an empty entry.
			if (is_object($member)) {
				$found[spl_object_id($member)] = $member;
			}
		}
		return $found;
	}
}
