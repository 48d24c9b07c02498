<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use BackedEnum;
use DateTimeInterface;
use Illuminate\Contracts\Database\Query\Expression;
use Illuminate\Database\Eloquent\Model;
use Stringable;

/**
 * Compares a value in the database with a model's. After a save(), the model keeps the form in which PHP had it.
 *
 * @internal
 */
final class StoredValue
{
	private const DATE = '/^\d{4}-\d\d?-\d\d?([ T][\d:.]++ ?(Z|[+-][\d:]++)?)?$/';

	/** Whether the database can have made the stored value from the model's, if the model has ever been saved. */
	public static function mayBeFrom(Model $model, mixed $stored, mixed $known): bool
	{
		if (Merge::isSame($stored, $known) || $known instanceof Expression) {
			return true;
		}
		if ($stored === null || $known === null || (!$model->wasRecentlyCreated && $model->getChanges() === [])) {
			return false;
		}
		$stored = self::text($stored);
		$known = self::text($known);
		if (is_numeric($stored) && is_numeric($known)) {
			// A column rounds to its scale.
			$scale = strlen((string) strrchr($stored, '.')) - 1;
			$isRounded = str_contains($known, '.') && abs($stored - $known) <= 0.5000001 * 10 ** -max($scale, 0);
			return $stored == $known || $isRounded;
		}
		if (preg_match(self::DATE, $stored) === 1 && preg_match(self::DATE, $known) === 1) {
			return self::isSameTime($stored, $known);
		}
		$json = json_decode($stored, true);
		if (is_array($json)) {
			return $json == json_decode($known, true);
		}
		// CHAR pads its text, TIME adds its seconds, and UUID and ENUM have their own case.
		return in_array(strtolower(rtrim($stored)), [strtolower(rtrim($known)), "$known:00"], true);
	}

	private static function text(mixed $value): string
	{
		return match (true) {
			is_bool($value) => $value ? '1' : '0',
			$value instanceof DateTimeInterface => $value->format('Y-m-d H:i:s'),
			is_array($value) => (string) json_encode($value),
			is_object($value) && !$value instanceof Stringable && !$value instanceof BackedEnum => $value::class,
			default => RowKey::text($value),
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
