<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Support\Collection;

/**
 * Where a job holds a model. The members of a collection share one such object, because a job can have many thousands.
 *
 * @internal
 */
final class Place
{
	/** @var array<int, true> by object ID: the nearest owners above the model, or 0 where there is none */
	public array $owners;

	/** @var list<Collection<array-key, mixed>> those that have the model as a member */
	public array $collections;

	/**
	 * @param object|null $holder the nearest closure or object with SerializesModels above the model
	 * @param array-key|null $variable the variable of that holder, if Laravel would queue the model by its key
	 * @param Collection<array-key, mixed>|null $collection
	 */
	public function __construct(
		int $owner,
		public ?object $holder,
		public int|string|null $variable,
		?Collection $collection = null,
	) {
		$this->owners = [$owner => true];
		$this->collections = $collection === null ? [] : [$collection];
	}

	/** Adds a further place of the same model. */
	public function add(self $other): void
	{
		foreach ($other->owners as $owner => $_) {
			$this->owners[$owner] = true;
		}
		foreach ($other->collections as $collection) {
			$this->collections[] = $collection;
		}
		if ($other->holder !== null && $this->variable === null) {
			$this->holder = $other->holder;
			$this->variable = $other->variable;
		}
	}
}
