<?php

declare(strict_types=1);

namespace RedisLock\Symfony\Rejected;

use Doctrine\ORM\EntityManagerInterface;
use WeakMap;

/**
 * Rejected edits that a flush leaves out together.
 *
 * @internal
 */
final class Rejections
{
	/** @var array<int, non-empty-list<EntityEdit>> by object id and with the latest first */
	private array $edits = [];

	/** @var WeakMap<object, true> the objects that were rejected before they were stored */
	private WeakMap $new;

	/** @var array<int, Edit> the edits of stored entities, by their own object id */
	private array $causes = [];

	/** @var array<int, Edit> for each cause, all that was unflushed in its entities when it was extended */
	private array $wholes = [];

	/** @var array<string, Edit> the same for each stored entity that refers to a rejected new one */
	private array $holders = [];

	public function __construct()
	{
		$this->new = new WeakMap();
	}

	public function add(Edit $edit): void
	{
		// Let go of what clear() has detached, because an import may never take a lock.
		while (($oldest = array_key_first($this->edits)) !== null && !$this->edits[$oldest][0]->isManaged()) {
			unset($this->edits[$oldest]);
		}
		while (($oldest = array_key_first($this->causes)) !== null && !$this->causes[$oldest]->isManaged()) {
			unset($this->causes[$oldest], $this->wholes[$oldest]);
		}
		foreach ($edit->entities as $id => $one) {
			$this->edits[$id] = [$one, ...$this->edits[$id] ?? []];
			$this->causes[spl_object_id($edit)] = $edit;
		}
		foreach ($edit->new as $object) {
			$this->new[$object] = true;
		}
		$edit->new = [];
	}

	/** Takes over later rejections that have not been extended. */
	public function absorb(self $later): void
	{
		array_map($this->add(...), $later->causes);
		foreach ($later->new as $object => $_) {
			$this->new[$object] = true;
		}
	}

	/** Call it for a valid form, which has replaced what earlier edits wrote. */
	public function accept(Edit $valid): void
	{
		foreach ($valid->submitted as $id => $properties) {
			foreach ($this->edits[$id] ?? [] as $earlier) {
				array_map($earlier->accept(...), $properties);
			}
			foreach ([...$this->wholes, ...$this->holders] as $whole) {
				foreach ($properties as $property) {
					($whole->entities[$id] ?? null)?->accept($property);
				}
			}
		}
		foreach ($valid->new as $object) {
			unset($this->new[$object]);
		}
	}

	/**
	 * Nothing tells which other changes of an entity were calculated from the rejected values, such as a total. So they
	 * are all left out for as long as one of those values is. Each entity's changes are taken at the first such call.
	 *
	 * @param iterable<EntityManagerInterface> $managers
	 */
	public function extendToWholeEntities(iterable $managers): void
	{
		$wholes = $holders = [];
		foreach ($this->causes as $id => $cause) {
			if ($cause->isUnsaved()) {
				$wholes[$id] = $this->wholes[$id] ?? Edit::sinceLoad($managers, $cause->subjects());
			}
		}
		foreach (count($this->new) > 0 ? $managers : [] as $manager) {
			foreach ((new NewEntities($manager, $this->new))->holders() as $id => $entity) {
				$holders[$id] = $this->holders[$id] ?? Edit::sinceLoad($managers, [$entity]);
			}
		}
		$this->causes = array_intersect_key($this->causes, $wholes);
		[$this->wholes, $this->holders] = [$wholes, $holders];
	}

	/** @param array<EntityManagerInterface> $managers */
	public function withhold(array $managers, Withheld $withheld): void
	{
		$this->edits = array_filter($this->edits, static fn (array $edits): bool => $edits[0]->isManaged());
		$wholes = array_column([...array_reverse($this->wholes), ...$this->holders], 'entities');
		foreach (array_merge(...$wholes, ...$this->edits) as $edit) {
			if (in_array($edit->manager, $managers, true) && $edit->isManaged()) {
				$edit->withhold($withheld);
			}
		}
		foreach (count($this->new) > 0 ? $managers : [] as $manager) {
			(new NewEntities($manager, $this->new))->withhold($withheld);
		}
	}
}
