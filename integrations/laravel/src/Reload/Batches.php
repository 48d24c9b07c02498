<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Database\Eloquent\Builder;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;

/**
 * Reads what the queue has not restored, such as a relation that middleware has loaded. Merge asks about one model at a
 * time, so the first question reads the answer for all of the job's similar models.
 *
 * @internal
 */
final class Batches
{
	/** Stays below every database's limit on bindings, even with a key of three columns. */
	public const KEYS_PER_QUERY = 10_000;

	/** @var array<string, array<int, Model>>|null by kind: the models that the job's models lead to, and those too */
	private ?array $all = null;

	/** @var array<int, true> by object ID: those of them that a relation leads to */
	private array $related = [];

	/** @var array<string, array<array-key, Model|false>|null> by kind and key: the current rows. False if it is gone */
	private array $current = [];

	/** @var array<string, array{array<int, array<mixed>>, array<int, mixed>}> by eager load: its links and results */
	private array $relations = [];

	/**
	 * @param array<int, Model> $models those that are to be merged, by object ID
	 * @param array<int, Model> $fresh their current rows, by the same IDs
	 */
	public function __construct(
		private readonly CurrentRows $rows,
		private readonly array $models = [],
		private readonly array $fresh = [],
	) {
	}

	/**
	 * @param non-empty-list<Model> $group of one kind, and with keys
	 * @return array<array-key, Model|false>|null by key: their rows and others, or null as for CurrentRows::read()
	 */
	public function rowsOf(array $group): ?array
	{
		$first = $group[0];
		if ($first->wasRecentlyCreated && count($group) === 1) {
			// It has its key as the application assigned it, and not as the database spells it.
			$found = $this->read($group);
			return $found === null ? null : [(string) RowKey::of($first) => $found->first() ?? false];
		}
		$kind = RowKey::kindOf($first);
		if (!array_key_exists($kind, $this->current)) {
			$this->current[$kind] = [];
			$related = array_intersect_key($this->similarTo($first), $this->related);
			$hasUsualKey = static fn (Model $one): bool => !$one->wasRecentlyCreated;
			$group = [...$group, ...array_filter($related, $hasUsualKey)];
		}
		$unread = [];
		foreach ($this->current[$kind] === null ? [] : $group as $model) {
			$key = RowKey::of($model);
			if ($key !== null && !isset($this->current[$kind][$key])) {
				$this->current[$kind][$key] = false;
				$unread[] = $model;
			}
		}
		foreach (array_chunk($unread, self::KEYS_PER_QUERY) as $chunk) {
			$found = $this->read($chunk);
			if ($found === null) {
				return $this->current[$kind] = null;
			}
			foreach ($found as $fresh) {
				$this->current[$kind][(string) RowKey::of($fresh)] = $fresh;
			}
		}
		return $this->current[$kind];
	}

	/**
	 * @param non-empty-list<Model> $models of one kind
	 * @return Collection<int, Model>|null null as for CurrentRows::read()
	 */
	public function read(array $models): ?Collection
	{
		return $this->rows->read($models[0], static fn () => self::queryFor($models)->get())[0] ?? null;
	}

	/**
	 * Repeats the application's eager load of a relation.
	 *
	 * @param Model $model its columns are current
	 * @param list<string> $links its columns on which the relation depends
	 * @param Model $subject as for CurrentRows::read()
	 * @return array{mixed}|null the model's relation, or null if the caller has to read it for this model alone
	 */
	public function relationOf(Model $model, string $name, array $links, Model $subject): ?array
	{
		// A relation that depends on its model's other columns only works if it is loaded lazily.
		if (Constraints::$ofJob === null || !Constraints::$ofJob->wasEager($model, $name)) {
			return null;
		}
		$linksOf = static fn (Model $one): array => array_intersect_key($one->getAttributes(), array_flip($links));
		$constraint = Constraints::$ofJob->of($model, $name);
		$load = RowKey::kindOf($model) . " $name " . ($constraint === null ? '' : spl_object_id($constraint));
		if (!isset($this->relations[$load])) {
			$copies = [];
			foreach ($this->similarTo($model) as $id => $one) {
				$isAlike = $one->relationLoaded($name) && Constraints::$ofJob->of($one, $name) === $constraint;
				if ($isAlike && count($linksOf($one)) === count($links)) {
					$copies[$id] = ($this->fresh[$id] ?? $one)->withoutRelations();
				}
			}
			$related = $this->load($copies, $name, $constraint, $subject);
			$this->relations[$load] = [array_map($linksOf, $copies), $related];
		}
		[$usedLinks, $related] = $this->relations[$load];
		$id = spl_object_id($model);
		return array_key_exists($id, $related) && $usedLinks[$id] === $linksOf($model) ? [$related[$id]] : null;
	}

	/**
	 * @param array<int, Model> $copies
	 * @return array<int, mixed> their relations, by the same keys
	 */
	private function load(array $copies, string $name, ?Closure $constraint, Model $subject): array
	{
		$related = [];
		foreach (count($copies) > 1 ? array_chunk($copies, self::KEYS_PER_QUERY, preserve_keys: true) : [] as $chunk) {
			$related += $this->rows->read($subject, static function () use ($chunk, $name, $constraint): array {
				(new Collection($chunk))->load($constraint === null ? $name : [$name => $constraint]);
				return array_map(static fn (Model $copy): mixed => $copy->getRelation($name), $chunk);
			})[0] ?? [];
		}
		return $related;
	}

	/** @return array<int, Model> by object ID */
	private function similarTo(Model $model): array
	{
		if ($this->all === null) {
			$this->all = [];
			$this->collect($this->models, areRelated: false);
		}
		return $this->all[RowKey::kindOf($model)] ?? [];
	}

	/** @param array<mixed> $values models, or the relations of one */
	private function collect(array $values, bool $areRelated = true): void
	{
		foreach ($values as $value) {
			if ($value instanceof Collection) {
				$this->collect($value->all());
			} elseif ($value instanceof Model && $value->exists) {
				if ($areRelated) {
					$this->related[spl_object_id($value)] = true;
				}
				$kind = RowKey::kindOf($value);
				if (!isset($this->all[$kind][spl_object_id($value)])) {
					$this->all[$kind][spl_object_id($value)] = $value;
					$this->collect($value->getRelations());
				}
			}
		}
	}

	/**
	 * @param non-empty-list<Model> $models of one table
	 * @return Builder<Model>
	 */
	private static function queryFor(array $models): Builder
	{
		if (count(RowKey::values($models[0])) < 2) {
			return $models[0]->newQueryForRestoration(array_map(static fn ($one) => $one->getQueueableId(), $models));
		}
		// Ask for all combinations of the values. One condition for each row would exceed SQLite's depth.
		$query = $models[0]->newQueryWithoutScopes();
		$keys = array_map(static fn (Model $one): array => RowKey::values($one), $models);
		foreach (array_keys($keys[0]) as $column) {
			$query->whereIn($column, array_column($keys, $column));
		}
		return $query;
	}
}
