<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use BackedEnum;
use DateTimeInterface;
use Illuminate\Contracts\Database\Query\Expression;
use Illuminate\Contracts\Support\Arrayable;
use Illuminate\Database\Connection;
use Illuminate\Database\Eloquent\Model;
use Illuminate\Database\Query\Builder;
use Illuminate\Support\Str;
use Stringable;

/**
 * Compares a value in the database with a model's. After a save(), the model keeps the form in which PHP had it.
 *
 * @internal
 */
final class StoredValue
{
	private const DATE = '/^\d{4}-\d\d?-\d\d?([ T][\d:.]++ ?(Z|[+-][\d:]++)?)?$/';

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
	 * @param bool $wasSaved the database may have converted the known value
	 */
	public static function mayBeSame(Model $model, string $column, mixed $stored, mixed $known, bool $wasSaved): bool
	{
		if (self::isSame($stored, $known) || $known instanceof Expression) {
			return true;
		}
		if ($stored === null || $known === null) {
			return false;
		}
		// Merely reading a cast can encode its JSON anew, or encrypt it again.
		$json = is_string($stored) && is_string($known) ? json_decode($stored, true) : null;
		$castsAlike = static fn (): bool => self::castsAlike($model, $column, $stored, $known);
		return (is_array($json) && self::sorted($json) === self::sorted(json_decode($known, true)))
			|| ($model->hasCast($column) && rescue($castsAlike, false, report: false))
			|| ($wasSaved && self::mayBeConverted(self::text($stored), self::text($known)));
	}

	public static function wasSaved(Model $model): bool
	{
		return $model->wasRecentlyCreated || $model->getChanges() !== [];
	}

	/**
	 * Asks the database whether the column holds its own form of the model's value, such as 09:00:00 for "9:00".
	 *
	 * @param Builder $row selects the model's row
	 */
	public static function isConverted(Model $model, string $column, Builder $row, Connection $db): bool
	{
		$known = $db->prepareBindings([$model->getRawOriginal($column)])[0];
		// Ask only about a value that the model has sent itself, and that the column has therefore accepted.
		$wasSent = $model->wasRecentlyCreated || array_key_exists($column, $model->getChanges());
		if (!$wasSent || !is_scalar($known) || !mb_check_encoding((string) $known)) {
			return false;
		}
		$query = $row->clone()->selectRaw('1')->lockForUpdate();
		if ($db->getDriverName() === 'pgsql') {
			// Not every type has an equality, and an error would abort the transaction.
			$name = $query->getGrammar()->wrap($column);
			$table = $query->getGrammar()->wrapTable(Str::afterLast($model->getTable(), '.'));
			$values = json_encode([$column => (string) $known]);
			$query->whereRaw("(json_populate_record($table.*, ?)).$name::text = $name::text", [$values]);
		} else {
			$query->where($column, (string) $known);
		}
		return $db->selectOne($query->toSql(), $query->getBindings(), false) !== null;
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

	/** A JSON column has its own order of keys, and may write 1.0 as 1. */
	private static function sorted(mixed $value): mixed
	{
		if (is_array($value)) {
			ksort($value, SORT_STRING);
			return array_map(self::sorted(...), $value);
		}
		return is_float($value) && abs($value) < 2 ** 53 && $value === floor($value) ? (int) $value : $value;
	}

	private static function mayBeConverted(string $stored, string $known): bool
	{
		if (is_numeric($stored) && is_numeric($known)) {
			// A column rounds to its scale.
			$scale = max(strlen((string) strrchr($stored, '.')) - 1, 0);
			$isRounded = str_contains($known, '.') && abs($stored - $known) <= 0.5000001 * 10 ** -$scale;
			return $stored == $known || $isRounded;
		}
		if (preg_match(self::DATE, $stored) === 1 && preg_match(self::DATE, $known) === 1) {
			return self::isSameTime($stored, $known);
		}
		// CHAR pads its text, and UUID and ENUM have their own case.
		return strtolower(rtrim($stored)) === strtolower(rtrim($known));
	}

	private static function text(mixed $value): string
	{
		return match (true) {
			$value instanceof DateTimeInterface => $value->format('Y-m-d H:i:s'),
			is_array($value) => (string) json_encode($value),
			is_object($value) && !$value instanceof Stringable && !$value instanceof BackedEnum => $value::class,
			default => RowKey::text(self::plain($value)),
		};
	}

	/** A column can drop the time or the fraction of a second, and add the offset of the session's time zone. */
	private static function isSameTime(string $stored, string $known): bool
	{
		$local = static fn (string $time): int =>
			(int) strtotime((string) preg_replace('/(?<=:\d\d)(\.\d++)? ?(Z|[+-][\d:]++)?$/', '', $time));
		if (strlen($stored) <= 10) {
			return date('Y-m-d', $local($known)) === date('Y-m-d', $local($stored));
		}
		$slack = str_contains($known, '.') ? 1 : 0;
		return abs($local($stored) - $local($known)) <= $slack || abs(strtotime($stored) - strtotime($known)) <= $slack;
	}
}
