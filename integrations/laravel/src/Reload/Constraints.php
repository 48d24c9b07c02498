<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Database\Eloquent\Builder;
use Illuminate\Database\Eloquent\Model;
use ReflectionFunction;
use WeakMap;

/**
 * Remembers the closures with which a job's middleware has loaded relations, so that the reload applies them too.
 *
 * @internal
 */
final class Constraints
{
	/** @var WeakMap<Model, array<string, Closure|null>>|null it goes when the next job starts, as a closure can keep its model */
	private static ?WeakMap $models = null;

	public static function forget(): void
	{
		self::$models = null;
	}

	/** @param list<array<string, mixed>> $frames with their arguments */
	public static function record(array $frames): void
	{
		self::$models ??= new WeakMap();
		foreach (self::loadsIn($frames) as [$models, $name, $constraint]) {
			foreach ($models as $model) {
				self::$models[$model] = [$name => $constraint] + (self::$models[$model] ?? []);
			}
		}
	}

	public static function of(Model $model, string $relation): ?Closure
	{
		return self::$models[$model][$relation] ?? null;
	}

	/**
	 * @param list<array<string, mixed>> $frames with their arguments
	 * @return list<array{array<Model>, string, Closure|null}> each running eager load, and the application's closure
	 */
	public static function loadsIn(array $frames): array
	{
		$loads = [];
		foreach ($frames as $frame) {
			if ($frame['function'] === 'eagerLoadRelation' && isset($frame['args'][2])) {
				[$models, $name, $closure] = $frame['args'];
				$loads[] = [$models, (string) $name, self::hasOwnClosure($closure) ? $closure : null];
			}
		}
		return $loads;
	}

	/** Eloquent wraps the application's closures in its own, and has some for a plain load too. */
	private static function hasOwnClosure(mixed $value): bool
	{
		if ($value instanceof Closure) {
			$closure = new ReflectionFunction($value);
			return $closure->getClosureScopeClass()?->name !== Builder::class
				|| self::hasOwnClosure($closure->getClosureUsedVariables());
		}
		return is_array($value) && array_filter($value, self::hasOwnClosure(...)) !== [];
	}
}
