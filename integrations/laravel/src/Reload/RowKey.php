<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use BackedEnum;
use Illuminate\Database\Eloquent\Collection;
use Illuminate\Database\Eloquent\Model;
use ReflectionMethod;
use Stringable;

/**
 * Tells the rows of one table apart. It uses the stored values, because getKey() applies casts, follows an unsaved
 * change, and throws in strict mode if the key was not selected.
 *
 * @internal
 */
final class RowKey
{
	/** @var array<string, bool> by class: whether its own queue ID tells its rows apart */
	private static array $hasOwnId = [];

	/**
	 * @param list<string>|null $columns by default, the key's. Some packages give a model several key columns
	 * @return array<string, mixed> by column. Empty if the model lacks a part of its key
	 */
	public static function values(Model $model, ?array $columns = null): array
	{
		$original = $model->getRawOriginal();
		$key = [];
		foreach ($columns ?? (array) $model->getKeyName() as $column) {
			if (!isset($original[$column])) {
				return [];
			}
			$key[$column] = $original[$column];
		}
		return $key;
	}

	/**
	 * @param list<string>|null $columns as for values()
	 * @return string|null null if the model lacks a part of its key
	 */
	public static function of(Model $model, ?array $columns = null): ?string
	{
		if ($columns === null && (self::$hasOwnId[$model::class] ?? self::hasOwnId($model))) {
			$isClean = $model->getAttributes() === $model->getRawOriginal();
			$id = self::ownId($isClean ? $model : (clone $model)->setRawAttributes($model->getRawOriginal()));
			if ($id !== null) {
				return $id;
			}
		}
		$name = $columns ?? $model->getKeyName();
		if (is_string($name)) {
			$value = $model->getRawOriginal()[$name] ?? null;
			return $value === null ? null : self::text($value);
		}
		$key = self::values($model, $columns);
		return $key === [] ? null : self::text(count($key) === 1 ? reset($key) : $key);
	}

	/** Tells the members of a relation apart, even pivots without a key. Empty unless it is a stored model. */
	public static function identity(mixed $model): string
	{
		if (!$model instanceof Model || !$model->exists) {
			return '';
		}
		$key = self::of($model) ?? (method_exists($model, 'getRelatedKey') ? $model->getQueueableId() : '');
		return $model::class . " $key";
	}

	/** @return array<string, Model> the stored models of a relation */
	public static function byIdentity(mixed $related): array
	{
		$models = $related instanceof Collection ? $related->all() : [$related];
		return array_diff_key(array_combine(array_map(self::identity(...), $models), $models), ['' => true]);
	}

	/** Models of one kind can be read with one query. */
	public static function kindOf(Model $model): string
	{
		return $model::class . " {$model->getConnectionName()} {$model->getTable()}";
	}

	/** Such a model's $primaryKey can be missing, or name only one of several columns. */
	public static function hasOwnId(Model $model): bool
	{
		if (isset(self::$hasOwnId[$model::class])) {
			return self::$hasOwnId[$model::class];
		}
		$isOwn = static fn (string $method): bool => (new ReflectionMethod($model, $method))->class !== Model::class;
		// An encrypted ID differs each time, and a pivot's needs the names that only its relation gives it.
		return self::$hasOwnId[$model::class] = !method_exists($model, 'getRelatedKey')
			&& array_filter(['getQueueableId', 'getKey'], $isOwn) !== []
			&& self::ownId($model) === self::ownId(clone $model);
	}

	private static function ownId(Model $model): ?string
	{
		// A strict model throws for a column that was not selected.
		$id = rescue($model->getQueueableId(...), report: false);
		return $id === null ? null : self::text($id);
	}

	/** Gives 7 and "7" the same text, and likewise a UUID and its string. */
	public static function text(mixed $value): string
	{
		return match (true) {
			is_scalar($value), $value instanceof Stringable => (string) $value,
			$value instanceof BackedEnum => (string) $value->value,
			is_array($value) => serialize(array_map(self::text(...), $value)),
			is_resource($value) => self::bytes($value),
			default => serialize($value),
		};
	}

	/**
	 * Reads a binary column, which PostgreSQL returns as a stream, and leaves the stream where it was.
	 *
	 * @param resource $stream
	 */
	public static function bytes(mixed $stream): string
	{
		$position = (int) ftell($stream);
		$bytes = (string) stream_get_contents($stream, null, 0);
		fseek($stream, $position);
		return $bytes;
	}
}
