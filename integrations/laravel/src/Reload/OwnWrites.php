<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Query\Builder;
use Illuminate\Support\Str;

/**
 * Remembers what fenced code has updated, because its own change is no rival's. Such code often marks a row with a
 * query, charges a card, and then saves its model, and a refusal would lose the record of that charge.
 *
 * @internal
 */
final class OwnWrites
{
	/** Keeps the memory of a long job flat. Later writes are remembered without their rows. */
	private const MAX_RECORDS = 1000;

	private const MAX_LENGTH = 4000;

	/** @var array<string, array<array-key, list<mixed>>> by row and column: the values that our models had in them */
	private array $values = [];

	/** @var array<string, list<array<string, list<string>>>> by SQL: for each run, the values that its conditions allow */
	private array $statements = [];

	private int $records = 0;

	public static function mayUpdate(string $sql): bool
	{
		// An insert only counts as an upsert.
		return !str_starts_with($sql, 'select ') && stripos($sql, 'update') !== false
			&& (!str_starts_with($sql, 'insert ') || stripos($sql, ' update ') !== false);
	}

	/**
	 * @param bool $isAssigned the row gets the model's new values. After an increment(), they are only its guess
	 * @return bool false if the write has to be added as a statement instead
	 */
	public function addModel(Model $model, bool $isAssigned): bool
	{
		$row = self::rowOf($model);
		if ($row === null || $this->records >= self::MAX_RECORDS) {
			return false;
		}
		$this->records++;
		$original = $model->getRawOriginal();
		foreach ($model->getAttributes() as $column => $value) {
			if (!array_key_exists($column, $original)) {
				// The model does not know what it replaces.
				return false;
			}
			if ($value !== $original[$column]) {
				$this->values[$row][$column][] = self::brief($original[$column]);
				if ($isAssigned) {
					$this->values[$row][$column][] = self::brief($value);
				}
			}
		}
		return true;
	}

	public function addStatement(string $sql, ?Builder $query): void
	{
		$end = $query === null ? false : strrpos($sql, ' where ');
		$sql = $end === false ? $sql : substr($sql, 0, $end);
		if (strlen($sql) > self::MAX_LENGTH) {
			// An upsert names its table first, and its assignments last.
			$sql = substr($sql, 0, self::MAX_LENGTH / 2) . ' ' . substr($sql, -self::MAX_LENGTH / 2);
		}
		if ($this->records++ < self::MAX_RECORDS) {
			$this->statements[$sql][] = self::conditionsOf($query);
		} elseif (isset($this->statements[$sql]) || count($this->statements) < 2 * self::MAX_RECORDS) {
			$this->statements[$sql] = [[]];
		}
	}

	/** Whether one of these writes can be why the column no longer has the model's original value. */
	public function explain(Model $model, string $column): bool
	{
		$original = self::brief($model->getRawOriginal($column));
		foreach ($this->values[self::rowOf($model) ?? ''][$column] ?? [] as $value) {
			if (StoredValue::mayBeFrom($model, $value, $original)) {
				return true;
			}
		}
		$table = preg_quote($model->getConnection()->getTablePrefix() . Str::afterLast($model->getTable(), '.'), '/');
		$assigns = '/(?<!\w)' . preg_quote($column, '/') . '["`\]]?\s*+=/i';
		foreach ($this->statements as $sql => $runs) {
			// If PCRE gives up, the statement counts.
			if (preg_match("/(?<!\\w)$table(?!\\w)/i", $sql) !== 0 && preg_match($assigns, $sql) !== 0) {
				if (array_filter($runs, static fn (array $conditions): bool => self::allow($conditions, $model)) !== []) {
					return true;
				}
			}
		}
		return false;
	}

	/** @return array<string, list<string>> by column. Empty if the statement can change any row */
	private static function conditionsOf(?Builder $query): array
	{
		$conditions = [];
		foreach ($query === null || $query->joins ? [] : $query->wheres as $where) {
			if (($where['boolean'] ?? '') !== 'and') {
				return [];
			}
			$values = match ($where['type']) {
				'Basic' => $where['operator'] === '=' ? [$where['value']] : [],
				'In', 'InRaw' => count($where['values']) <= 100 ? $where['values'] : [],
				default => [],
			};
			if ($values !== [] && is_string($where['column']) && array_filter($values, is_scalar(...)) === $values) {
				$conditions[Str::afterLast($where['column'], '.')] = array_map(self::fold(...), array_values($values));
			}
		}
		return $conditions;
	}

	/** @param array<string, list<string>> $conditions */
	private static function allow(array $conditions, Model $model): bool
	{
		foreach (array_intersect_key(RowKey::values($model), $conditions) as $column => $value) {
			// Loosely, because a database finds the row 7 for "007".
			if (!in_array(self::fold($value), $conditions[$column])) {
				return false;
			}
		}
		return true;
	}

	private static function fold(mixed $value): string
	{
		return strtolower(rtrim(RowKey::text($value)));
	}

	private static function rowOf(Model $model): ?string
	{
		$key = RowKey::of($model);
		return $key === null ? null : $model->getTable() . ' ' . self::fold($key);
	}

	private static function brief(mixed $value): mixed
	{
		$value = is_resource($value) ? RowKey::bytes($value) : $value;
		return is_string($value) && strlen($value) > self::MAX_LENGTH ? hash('xxh128', $value) : $value;
	}
}
