<?php

declare(strict_types=1);

namespace RedisLock\Laravel\Reload;

use Closure;
use Illuminate\Database\Eloquent\Builder;
use Illuminate\Database\Eloquent\Model;
use ReflectionFunction;
use WeakMap;

/**
 * Remembers the closures with which the application has loaded relations before a lock, so that the reload can apply
 * them too.
 *
 * If a job's middleware runs a synchronous job, the closures that the middleware has passed to load() are forgotten,
 * and their conditions count as any other filter.
 *
 * @internal
 */
final class Constraints
{
	/**
	 * The closures of the running job. They are dropped when the next job starts, because a closure can keep its model
	 * in memory.
	 */
	public static ?self $ofJob = null;

	/** @var WeakMap<Model, array<string, Closure|null>> */
	private WeakMap $models;

	/** @var array<string, array<string, true>> by class: the relations that have been loaded eagerly */
	private array $eager = [];

	public function __construct()
	{
		$this->models = new WeakMap();
	}

	/** @param list<string> $methods the names of the methods on the call stack */
	public static function isLoading(array $methods): bool
	{
		return in_array('eagerLoadRelation', $methods, true) || in_array('getRelationshipFromMethod', $methods, true);
	}

	/** @param list<array<string, mixed>> $frames with their objects and arguments */
	public function record(array $frames): void
	{
		foreach ($frames as $frame) {
			if ($frame['function'] === 'eagerLoadRelation' && isset($frame['args'][2])) {
				[$models, $name, $closure] = $frame['args'];
				$constraint = $closure instanceof Closure && self::hasOwnClosure($closure) ? $closure : null;
				if ($models !== []) {
					$this->eager[reset($models)::class][$name] = true;
				}
			} elseif ($frame['function'] === 'getRelationshipFromMethod') {
				// Record a lazy load too, because it replaces what an earlier closure has loaded.
				$models = [$frame['object']];
				$name = $frame['args'][0];
				$constraint = null;
			} else {
				continue;
			}
			foreach ($models as $model) {
				if ($constraint !== null || isset($this->models[$model])) {
					$this->models[$model] = [(string) $name => $constraint] + ($this->models[$model] ?? []);
				}
			}
		}
	}

	public function of(Model $model, string $relation): ?Closure
	{
		return $this->models[$model][$relation] ?? null;
	}

	public function wasEager(Model $model, string $relation): bool
	{
		return isset($this->eager[$model::class][$relation]);
	}

	/**
	 * Whether the value contains a closure of the application. Eloquent wraps such closures in its own, and also
	 * creates closures for a load without conditions.
	 */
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
