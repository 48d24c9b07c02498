<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Database\Eloquent\Model;
use Illuminate\Events\Dispatcher;

/**
 * Updates the attributes that a model has unpacked from a JSON column, by adding new ones and removing old ones. That
 * is needed because the model's save() writes all of them back. Any other attribute is neither added nor removed,
 * because it comes from a partial select, a join, an aggregate or the application.
 *
 * If a related model's listeners replace a JSON column with that column's keys, the model loses its aliased attributes,
 * and gains the columns that the application did not select.
 *
 * @internal
 */
final class UnpackedAttributes
{
	public function __construct(
		private readonly Model $model,
		private readonly Model $fresh,
		private readonly CurrentRows $rows,
	) {
	}

	/**
	 * @param bool $isRestored whether Laravel restored the model from the queue, in which case the model has all its
	 *        columns
	 */
	public function update(bool $isRestored): void
	{
		$attributes = $this->model->getAttributes();
		$original = $this->model->getRawOriginal();
		$new = array_diff_key($this->fresh->getAttributes(), $attributes, $original);
		$gone = array_diff_key($attributes, $this->fresh->getAttributes());
		if ($gone === [] && $new === []) {
			return;
		}
		$isStored = static fn (int|string $name): bool => array_key_exists($name, $original)
			&& preg_match('/_(count|exists|sum|avg|min|max)(_|$)/', (string) $name) !== 1;
		$stored = array_filter($gone, $isStored, ARRAY_FILTER_USE_KEY);
		if (($stored !== [] || $new !== []) && $this->hidesColumn()) {
			$gone = $stored;
		} else {
			$old = $this->withOldJson($gone + ($isRestored ? [] : $new));
			$gone = array_intersect_key($gone, $old ?? []);
			$new = $isRestored ? $new : array_diff_key($new, $old ?? $new);
		}
		if ($new !== [] || $gone !== []) {
			$original = array_diff_key($original, $gone) + array_intersect_key($this->fresh->getRawOriginal(), $new);
			$this->model->setRawAttributes($original)->syncOriginal();
			$this->model->setRawAttributes(array_diff_key($attributes, $gone) + $new);
		}
	}

	/**
	 * Whether the model has removed or emptied one of its row's columns. That happens if the model unpacks the column,
	 * and packs it again for each save.
	 */
	private function hidesColumn(): bool
	{
		$events = $this->model::getEventDispatcher();
		$class = $this->model::class;
		$listeners = $events instanceof Dispatcher ? $events->getRawListeners() : [];
		$key = RowKey::values($this->fresh);
		if (!isset($listeners["eloquent.retrieved: $class"], $listeners["eloquent.saving: $class"]) || $key === []) {
			return false;
		}
		$read = fn (): array => (array) $this->fresh->newModelQuery()->where($key)->toBase()->first();
		$row = $this->rows->read($this->model, $read, isRestored: true)[0] ?? [];
		$kept = $this->fresh->getRawOriginal();
		foreach ($row as $column => $value) {
			$isJson = is_string($value) && !in_array(JsonText::digest($value), [null, serialize(null)], true);
			$isEmptied = !isset($kept[$column]) && ($value === null ? $this->empties($row, $column) : $isJson);
			if ($isEmptied || !array_key_exists($column, $kept)) {
				return true;
			}
		}
		return false;
	}

	/**
	 * Whether the model empties this column when it unpacks it. This tries an empty JSON object, because a NULL value
	 * does not show how the model treats JSON.
	 *
	 * @param array<string, mixed> $row
	 */
	private function empties(array $row, string $column): bool
	{
		$build = fn (): array => $this->fresh->newFromBuilder([$column => '{}'] + $row)->getRawOriginal();
		return !isset(rescue($build, [$column => true], report: false)[$column]);
	}

	/**
	 * Finds out which attributes the model makes from its old JSON, by reading its row again with that JSON. A key in
	 * the JSON alone proves nothing, because the JSON can be a visitor's text.
	 *
	 * @param array<mixed> $names the attributes in question, as keys
	 * @return array<mixed>|null the attributes that the old JSON produces. Null if no changed JSON column mentions any
	 *        of the names
	 */
	private function withOldJson(array $names): ?array
	{
		$mentions = static fn (mixed $text): bool => is_string($text)
			&& array_intersect_key(JsonText::keys($text), $names) !== [];
		$current = $this->fresh->getRawOriginal();
		$texts = array_filter(
			array_intersect_key($this->model->getRawOriginal(), $current),
			static fn (mixed $old, int|string $column): bool => $old !== $current[$column]
				&& ($mentions($old) || $mentions($current[$column])),
			ARRAY_FILTER_USE_BOTH,
		);
		$key = RowKey::values($this->fresh);
		if ($texts === [] || $key === []) {
			return null;
		}
		return $this->rows->read($this->model, function () use ($texts, $key): ?array {
			$query = $this->fresh->newModelQuery()->where($key);
			$query->select('*');
			foreach ($texts as $column => $text) {
				// Select the old JSON under the column's own name. If two columns have the same name, PDO keeps the
				// last.
				$query->selectRaw('? as ' . $query->getQuery()->getGrammar()->wrap((string) $column), [$text]);
			}
			return $query->first()?->getAttributes();
		}, isRestored: true)[0] ?? null;
	}
}
