<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use WeakMap;

/**
 * Brings the models of a job that has not come from a queue up to date, after it has waited for another holder. They
 * are its caller's own objects, so a model is only changed if nothing can be lost. Otherwise, the job must not start.
 *
 * @internal
 */
final class CallersModels
{
	private readonly JobGraph $graph;

	private readonly CurrentRows $rows;

	private readonly Conversions $conversions;

	private readonly UnsyncedSaves $unsynced;

	/** @var array<int, true> by object ID: the models that are the job's properties, or in a collection that is one */
	private array $properties = [];

	/** @var list<array{Model, array<mixed>}> the created models, with the columns that the database has filled */
	private array $incomplete = [];

	public function __construct(object $job, private readonly OriginHistory $history)
	{
		$this->graph = new JobGraph($job, new WeakMap());
		$this->rows = $history->rows();
		$this->conversions = new Conversions();
		$this->unsynced = new UnsyncedSaves();
		foreach ((array) $job as $value) {
			$this->properties += array_fill_keys(array_map(spl_object_id(...), self::modelsIn($value)), true);
		}
	}

	/** @return Model|null a model that is outdated and cannot be reloaded. No model has been changed then */
	public function reload(): ?Model
	{
		$this->unsynced->addRunning();
		$models = array_filter($this->graph->models, static fn (Model $one): bool => RowKey::of($one) !== null);
		$current = $this->read($models);
		$rows = [];
		foreach ($models as $id => $model) {
			$rows[RowKey::kindOf($model) . ' ' . RowKey::of($model)][$id] = $model;
		}
		$outdated = [];
		foreach ($rows as $objects) {
			$first = reset($objects);
			$states = [];
			foreach ($objects as $id => $model) {
				$states[$id] = $this->state($model, $current[$id] ?? null, new WeakMap());
			}
			$isAlike = static fn (Model $one): bool => $one->getRawOriginal() === $first->getRawOriginal();
			// The caller has passed several versions of the row on purpose, and only one of them has to be current.
			$hasVersions = array_filter($objects, $isAlike) !== $objects;
			if ($hasVersions && array_filter($states, static fn (array $state): bool => !$state['isOutdated']) !== []) {
				continue;
			}
			foreach (array_filter($states, static fn (array $state): bool => $state['isOutdated']) as $id => $state) {
				// A model in a plain array may be a snapshot, because a queue would not restore it.
				$isRestorable = isset($this->properties[$id]) || $this->graph->placeOf($models[$id])->variable !== null;
				if ($hasVersions || !$isRestorable || !$state['canMerge']) {
					return $models[$id];
				}
				$outdated[$id] = $models[$id];
			}
		}
		foreach ($this->incomplete as [$model, $columns]) {
			$attributes = $model->getAttributes();
			$model->setRawAttributes($model->getRawOriginal() + $columns)->syncOriginal();
			$model->setRawAttributes($attributes + $columns);
		}
		$merge = new Merge($this->rows, new Batches($this->rows, $outdated, $current));
		foreach ($outdated as $id => $model) {
			$merge->model($model, $current[$id]);
		}
		return null;
	}

	/**
	 * @param array<int, Model> $models by object ID
	 * @return array<int, Model> by the same IDs: the rows that were found, with the same relations
	 */
	private function read(array $models): array
	{
		$groups = [];
		foreach ($models as $model) {
			$groups[implode(' ', [RowKey::kindOf($model), ...$model->getQueueableRelations()])][] = $model;
		}
		$current = [];
		foreach ($groups as $group) {
			$relations = $group[0]->getQueueableRelations();
			foreach (array_chunk($group, Batches::KEYS_PER_QUERY) as $chunk) {
				$query = static fn (): Collection => Batches::queryFor($chunk)->get()->load($relations);
				$found = self::byKey($this->rows->read($chunk[0], $query, isRestored: true)[0] ?? null);
				foreach ($chunk as $model) {
					// The database may spell a key in another way.
					$key = count($chunk) === 1 ? array_key_first($found) : RowKey::of($model);
					$current[spl_object_id($model)] = $found[$key ?? ''] ?? null;
				}
			}
		}
		return array_filter($current);
	}

	/**
	 * @param WeakMap<object, mixed> $seen because relations can lead back to a model
	 * @return array{isOutdated: bool, canMerge: bool} for the model together with its relations
	 */
	private function state(Model $model, ?Model $fresh, WeakMap $seen): array
	{
		if ($fresh === null) {
			return ['isOutdated' => true, 'canMerge' => false];
		}
		$seen[$model] = true;
		$row = $fresh->getRawOriginal();
		$isOutdated = StoredValue::outdatedColumns($this->unsynced->synced($model), $row, $this->conversions) !== [];
		$original = $model->getRawOriginal();
		$wouldLose = static fn (mixed $value, int|string $column): bool => array_key_exists($column, $original)
			&& !StoredValue::isSame($value, $original[$column]) && $model->isDirty((string) $column);
		// The row could be another tenant's with the same key.
		$canMerge = $this->history->isCertain($model->getConnectionName() ?? config('database.default'))
			&& array_filter($row, $wouldLose, ARRAY_FILTER_USE_BOTH) === [];
		// A created model lacks the columns that it has left to their defaults, and the holder may have changed those.
		$unread = $model->wasRecentlyCreated ? array_diff_key($row, $model->getAttributes()) : [];
		if (array_filter($unread, static fn (mixed $value): bool => $value !== null) !== []) {
			$isOutdated = true;
			$this->incomplete[] = [$model, $canMerge ? $unread : []];
		}
		foreach (array_intersect_key($model->getRelations(), $fresh->getRelations()) as $name => $loaded) {
			$members = self::byKey($fresh->getRelation($name));
			$own = self::byKey($loaded);
			// A new row cannot be told from one that the caller has excluded.
			if (array_diff_key($members, $own) !== []) {
				return ['isOutdated' => true, 'canMerge' => false];
			}
			foreach ($own as $key => $member) {
				$state = isset($seen[$member]) ? null : $this->state($member, $members[$key] ?? null, $seen);
				$isOutdated = $isOutdated || ($state['isOutdated'] ?? false);
				$canMerge = $canMerge && ($state['canMerge'] ?? true);
			}
		}
		return ['isOutdated' => $isOutdated, 'canMerge' => $canMerge];
	}

	/** @return array<array-key, Model> the stored models of a relation. Those without a key go by their position */
	private static function byKey(mixed $value): array
	{
		$byKey = [];
		foreach (self::modelsIn($value) as $at => $model) {
			$byKey[RowKey::of($model) ?? "#$at"] = $model;
		}
		return $byKey;
	}

	/** @return list<Model> */
	private static function modelsIn(mixed $value): array
	{
		$isStored = static fn (mixed $one): bool => $one instanceof Model && $one->exists;
		return array_values(array_filter($value instanceof Collection ? $value->all() : [$value], $isStored));
	}
}
