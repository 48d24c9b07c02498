<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Database\Eloquent\Model;
use WeakMap;

/**
 * Tracks the models that have written their changes, but still have the old values as their original ones. Eloquent
 * fires "updated" and "saved" in that state. getChanges() alone does not prove that state, because the changes remain
 * after a refresh().
 *
 * The model's own update must not count as a rival's change, so that an observer for those events can take a lock and
 * save its model again.
 *
 * @internal
 */
final class UnsyncedSaves
{
	/** @var WeakMap<Model, array<array{mixed, mixed}>> by column: the original value and the written one */
	private WeakMap $saves;

	public function __construct()
	{
		$this->saves = new WeakMap();
	}

	/** Adds the models whose observers are running. Call it before the locked code can change them. */
	public function addRunning(): void
	{
		foreach (debug_backtrace() as $frame) {
			$isAfterWrite = $frame['function'] === 'finishSave'
				|| ($frame['function'] === 'fireModelEvent' && ($frame['args'][0] ?? null) === 'updated');
			if ($isAfterWrite && ($frame['object'] ?? null) instanceof Model) {
				$this->add($frame['object']);
			}
		}
	}

	/**
	 * Adds a model from a payload if an observer has queued it. We recognize such a model because all its last changes
	 * are still dirty.
	 */
	public function addQueued(Model $model): void
	{
		$changes = $model->getChanges();
		$isDirty = static fn (mixed $value, int|string $column): bool => $model->isDirty((string) $column)
			&& StoredValue::isSame($model->getAttributes()[$column] ?? null, $value);
		if ($changes !== [] && array_filter($changes, $isDirty, ARRAY_FILTER_USE_BOTH) === $changes) {
			$this->add($model);
		}
	}

	/** Returns the model, or a copy whose original values include those that it has written. */
	public function synced(Model $model): Model
	{
		$original = $model->getRawOriginal();
		$written = [];
		foreach ($this->saves[$model] ?? [] as $column => [$old, $new]) {
			// Replace only an original value that is still the old one. Any other value comes from a later save or
			// refresh().
			if (array_key_exists($column, $original) && $original[$column] === $old) {
				$written[$column] = $new;
			}
		}
		return $written === [] ? $model : (clone $model)->setRawAttributes($written + $original)->syncOriginal();
	}

	private function add(Model $model): void
	{
		$original = $model->getRawOriginal();
		$columns = [];
		// Use only the changes that are still dirty. "saved" is also fired if nothing was dirty, and getChanges() then
		// describes an earlier save.
		foreach (array_intersect_key($model->getChanges(), $model->getDirty(), $original) as $column => $value) {
			$columns[$column] = [$original[$column], $value];
		}
		$this->saves[$model] = $columns;
	}
}
