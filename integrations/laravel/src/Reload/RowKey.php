<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use BackedEnum;
use Illuminate\Database\Eloquent\Model;
use Stringable;

/**
 * Tells the rows of one table apart. It uses the stored values, because getKey() applies casts, follows an unsaved
 * change, and throws in strict mode if the key was not selected.
 *
 * @internal
 */
final class RowKey
{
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
		$key = self::values($model, $columns);
		return $key === [] ? null : self::text(count($key) === 1 ? reset($key) : $key);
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
