<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Illuminate\Contracts\Database\Query\Expression;
use Illuminate\Contracts\Support\Arrayable;
use Illuminate\Database\Eloquent\Model;

/**
 * Compares a value in the database with a model's.
 *
 * @internal
 */
final class StoredValue
{
	/** A cast may decode a text of this many bytes, whatever it holds. */
	private const SHORT = 4000;

	/** Only allows for the type, such as true for 1. PostgreSQL returns bytes as a stream. */
	public static function isSame(mixed $stored, mixed $known): bool
	{
		if ($stored === $known) {
			return true;
		}
		$stored = self::plain($stored);
		$known = self::plain($known);
		$isLoose = (is_object($stored) && is_object($known))
			|| (is_numeric($stored) && is_numeric($known) && gettype($stored) !== gettype($known));
		return $isLoose ? $stored == $known : $stored === $known;
	}

	/**
	 * Whether the two can be the same value of the model's column.
	 *
	 * @param Conversions|null $conversions given if the database may have converted the known value
	 */
	public static function mayBeSame(
		Model $model,
		string $column,
		mixed $stored,
		mixed $known,
		?Conversions $conversions,
	): bool {
		// Only the column's type tells whether "0123" is the number 123 that the model has saved.
		$needsType = $conversions !== null && $stored !== $known && is_numeric($stored) && is_numeric($known);
		if ((!$needsType && self::isSame($stored, $known)) || $known instanceof Expression) {
			return true;
		}
		if ($stored === null || $known === null) {
			return false;
		}
		// Merely reading a cast can encode its JSON anew, or encrypt it again.
		$json = is_string($known) && JsonText::mayBeNested($known) ? JsonText::digest($known) : null;
		$castsAlike = static fn (): bool => self::castsAlike($model, $column, $stored, $known);
		return ($json !== null && is_string($stored) && $json === JsonText::digest($stored))
			|| ($model->hasCast($column) && self::mayCast($stored, $known) && rescue($castsAlike, false, report: false))
			|| $conversions?->explain($model, $column, $stored, $known);
	}

	/**
	 * @param array<mixed> $row
	 * @return array<mixed> the columns whose original value the row no longer has, as keys
	 */
	public static function outdatedColumns(Model $model, array $row, Conversions $conversions): array
	{
		$original = $model->getRawOriginal();
		$ofSaves = $model->wasRecentlyCreated || $model->getChanges() !== [] ? $conversions : null;
		$differs = static fn (mixed $value, int|string $column): bool => array_key_exists($column, $original)
			&& !self::mayBeSame($model, (string) $column, $value, $original[$column], $ofSaves);
		$outdated = array_filter($row, $differs, ARRAY_FILTER_USE_BOTH);
		if ($outdated === []) {
			return [];
		}
		// A model can convert its columns as it is read.
		$converted = $model->newModelQuery()->hydrate([$row])->first()?->getRawOriginal() ?? $row;
		return array_intersect_key($outdated, array_filter($converted, $differs, ARRAY_FILTER_USE_BOTH));
	}

	/**
	 * A cast may round a change away, so it gets no numbers. It may also decode JSON, so it only gets a long text that
	 * can be the same value, encrypted anew.
	 */
	private static function mayCast(mixed $stored, mixed $known): bool
	{
		if (is_numeric($stored) && is_numeric($known)) {
			return false;
		}
		return !is_string($stored) || strlen($stored) <= self::SHORT
			|| (is_string($known) && strlen($stored) <= 2 * strlen($known) && !JsonText::mayBeNested($stored));
	}

	private static function plain(mixed $value): mixed
	{
		return is_resource($value) ? RowKey::bytes($value) : (is_bool($value) ? (int) $value : $value);
	}

	private static function castsAlike(Model $model, string $column, mixed $stored, mixed $known): bool
	{
		$cast = static function (mixed $raw) use ($model, $column): string {
			$copy = $model->newInstance()->setRawAttributes([$column => $raw] + $model->getRawOriginal());
			$value = $copy->getAttributeValue($column);
			return serialize(self::sorted($value instanceof Arrayable ? $value->toArray() : $value));
		};
		return $cast($stored) === $cast($known);
	}

	/** A JSON column has its own order of keys. */
	private static function sorted(mixed $value): mixed
	{
		if (is_array($value)) {
			ksort($value, SORT_STRING);
			return array_map(self::sorted(...), $value);
		}
		return JsonText::plainNumber($value);
	}
}
